import { type Diagnostic, sharedAddressMessage } from './events.js'
import { formatAddress, hostOf } from './lib/address.js'
import { BoundedMap } from './lib/bounded-map.js'
import { RateLimiter } from './lib/pacing.js'
import type { WireError } from './protocol/codec.js'
import type { PeerTable } from './membership/peer-table.js'
import type { DigestMessage, InnerMessage, PeerName, RefusalMessage, Sender } from './protocol/message.js'
import { commonVersion, formatVersions, protocolVersions } from './protocol/version.js'
import { senderOf } from './state/peer-state.js'
import type { Channel, Context } from './step.js'

/** How many reported addresses are remembered. */
const maxReported = 1024

const upgradeInSteps = 'upgrade one major version of grapevine-rx at a time'

/** What to do after a refusal. */
const refusalAdvice: Readonly<Record<Exclude<RefusalMessage['reason'], 'name'>, string>> = {
  cluster: 'check "cluster" and "seeds" here',
  'protocol-version': upgradeInSteps,
  certificate: 'give each node a certificate for its name, and check the clocks',
  admission: 'check the option "admit" there',
}

const sameKeys = 'give all nodes the same "encryptionKeys"'
const unknownSender = 'find out which program connects to this port'

/** The advice for each kind of invalid message. Unknown types are not reported, because upgrades cause them. */
const faultAdvice: Readonly<Record<Exclude<WireError['kind'], 'unknown-type'>, string>> = {
  'not-json': unknownSender,
  'wrong-shape': unknownSender,
  'out-of-bounds': unknownSender,
  'unknown-version': upgradeInSteps,
  'other-key': sameKeys,
  'refused-key': sameKeys,
  'not-admitted': 'if it belongs to the cluster, correct its certificate or the option "admit"',
  forged: unknownSender,
}

/** The kind of diagnostic, if it is not `refused-message`. */
const diagnosticOf: { readonly [K in WireError['kind']]?: Diagnostic['kind'] } = {
  'other-key': 'other-key',
  'refused-key': 'refused-by-peer',
  'not-admitted': 'not-admitted',
}

/**
 * Accepts the messages of this cluster and protocol version. Answers all others with a refusal that names the mismatch.
 *
 * Reports each address only once, because a misconfigured node sends every second.
 */
export class Gate {
  readonly #reported = new BoundedMap<string, true>(maxReported)
  /** Throttles the refusals that this node sends. */
  readonly #refusals = new RateLimiter({ intervalMs: 60_000 })
  /** Throttles reports of refusals that it receives. */
  readonly #keyRefusals = new RateLimiter({ intervalMs: 60_000 })

  constructor(
    private readonly context: Context,
    private readonly peers: PeerTable,
  ) {}

  /** Returns true for a message of this cluster. Refuses and reports all others. */
  accept(message: InnerMessage, channel: Channel): boolean {
    const { settings, report } = this.context
    const { cluster, sender } = message
    if (cluster === settings.cluster) return true
    if (this.#markReported('wrong-cluster', sender)) {
      const text = `${who(sender, channel)} belongs to cluster ${cluster}, this node to ${settings.cluster}: refused; check "cluster" and "seeds" there`
      report({ kind: 'wrong-cluster', message: text, peer: sender.name, address: channel.from })
    }
    const exchange = message.type === 'digest' ? message.exchange : undefined
    this.#answer({ reason: 'cluster', expected: settings.cluster, received: cluster, exchange }, channel)
    return false
  }

  /** Refuses a process that uses the name of this node, reports it, and tells peers to do the same. */
  refuseName({ sender, exchange }: DigestMessage, channel: Channel): void {
    const { settings, own, random, emit } = this.context
    const [expected, received] = [formatAddress(own.address), formatAddress(sender.address)]
    this.#answer({ reason: 'name', expected, received, exchange }, channel)
    if (!this.#markReported('name', sender)) return
    this.#reportConflict(own.name, expected, received)
    const message = { type: 'refusal', cluster: settings.cluster, sender: senderOf(own), reason: 'name' } as const
    for (const receiver of this.peers.live.pick(random, settings.goodbyeFanout).map(senderOf)) {
      emit({ kind: 'send', to: receiver.address, receiver, message: { ...message, expected, received } })
    }
  }

  /** Reports a refusal: a peer refused this node, or a process that uses the peer's name. */
  reportRefusal({ sender, reason, expected, received }: RefusalMessage, channel: Channel): void {
    if (reason === 'name') return this.#reportConflict(sender.name, expected, received)
    if (this.#isReused(channel.from, reason === 'cluster') || !this.#markReported('refused-by-peer', sender)) return
    const from = who(sender, channel)
    const mismatch = {
      cluster: `cluster is ${received} here, ${expected} there`,
      'protocol-version': `it speaks ${expected}, this node ${received}`,
      certificate: `it expects ${expected}, but ${received}`,
      admission: `"admit" does not accept ${received}`,
    }[reason]
    const message = `${from} refuses this node: ${mismatch}; ${refusalAdvice[reason]}`
    this.context.report({ kind: 'refused-by-peer', message, address: channel.from })
  }

  /** Reports something that is not an acceptable message, and tells its sender why if that helps. */
  refuse({ kind, detail, refusal, versions }: WireError, channel: Channel): void {
    if (kind === 'unknown-type') return
    if (versions !== undefined) {
      const [expected, received] = [formatVersions(protocolVersions), formatVersions(versions)]
      this.#answer({ reason: 'protocol-version', expected, received }, channel)
      // The refusal makes the sender change to the common version, so there is no problem to report.
      if (commonVersion(versions) !== undefined) return
    }
    const { monotonicMs } = this.context.now
    // A sender that is not admitted may go on sending, so it gets at most one refusal a minute.
    if (refusal !== undefined && this.#refusals.tryAcquire(channel.from, monotonicMs)) this.#answer(refusal, channel)
    if ((kind === 'refused-key' || kind === 'not-admitted') && this.#isReused(channel.from, false)) return
    // These refusals are not authenticated, so an attacker could flood the log with them.
    if (kind === 'refused-key' && !this.#keyRefusals.tryAcquire(hostOf(channel.from), monotonicMs)) return
    const subject = kind === 'refused-key' ? `${channel.from} cannot read the messages of this node` : channel.from
    const message = `${subject}: ${detail}; ${faultAdvice[kind]}`
    this.context.report({ kind: diagnosticOf[kind] ?? 'refused-message', message, address: channel.from })
  }

  /**
   * Whether a refusal only shows that the address of a peer has gone to another process. Nobody has to act then.
   *
   * A node of another cluster says so. One with another key or certificate cannot, so the peer must have failed or left. This node must
   * also have a live peer, because otherwise its own key or certificate may be the wrong one.
   */
  #isReused(address: string, isOtherCluster: boolean): boolean {
    const owners = [...this.peers.all()].filter((peer) => formatAddress(peer.address) === address)
    if (owners.length === 0) return false
    return isOtherCluster || (this.peers.live.size > 0 && owners.every(({ status }) => status !== 'alive'))
  }

  #reportConflict(name: PeerName, keeps: string, loses: string): void {
    const message =
      keeps === loses
        ? sharedAddressMessage(keeps)
        : `two processes use the name ${name}: the one at ${keeps} keeps it, the one at ${loses} has to stop; ` +
          'give each process a name of its own'
    this.context.report({ kind: 'name-conflict', message, peer: name, address: loses })
  }

  #answer(refusal: Omit<RefusalMessage, 'type' | 'cluster' | 'sender'>, channel: Channel): void {
    const { settings, own, emit } = this.context
    const message = { type: 'refusal', cluster: settings.cluster, sender: senderOf(own), ...refusal } as const
    emit({ kind: 'reply', channel, message })
  }

  /** Records a report about the sender's address. Returns false if there was one before. */
  #markReported(kind: string, { address }: Sender): boolean {
    const report = `${kind} ${formatAddress(address)}`
    if (this.#reported.has(report)) return false
    this.#reported.set(report, true)
    return true
  }
}

const who = ({ name }: Sender, { from }: Channel): string => `${name} (${from})`
