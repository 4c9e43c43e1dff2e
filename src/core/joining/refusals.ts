import { formatAddress, hostOf } from '../lib/address.js'
import { BoundedMap } from '../lib/bounded-map.js'
import { RateLimiter } from '../lib/pacing.js'
import { type Diagnostic, sharedAddressMessage } from '../state/events.js'
import type { WireError } from '../state/messages/codec.js'
import type { DigestMessage, InnerMessage, PeerName, RefusalMessage, Sender } from '../state/messages/message.js'
import { commonVersion, formatVersions, protocolVersions } from '../state/messages/version.js'
import type { State } from '../state/node-state.js'
import { envelopeOf, type Origin, replyTo, sendTo } from '../state/routing.js'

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

/** The invalid messages that show another key, version or certificate at a seed. */
const mismatches: readonly WireError['kind'][] = ['refused-key', 'other-key', 'unknown-version', 'not-admitted']

/** Sends and reports refusals. Reports each address only once, because a misconfigured node sends every second. */
export class Refusals {
  readonly #reported = new BoundedMap<string, true>(maxReported)
  /** Throttles the refusals that this node sends. */
  readonly #refusals = new RateLimiter({ intervalMs: 60_000 })
  /** Throttles reports of refusals that it receives. */
  readonly #keyRefusals = new RateLimiter({ intervalMs: 60_000 })

  constructor(private readonly state: State<'own' | 'peers' | 'seeds'>) {}

  /** Refuses and reports a message of another cluster. */
  refuseCluster(message: InnerMessage, origin: Origin): void {
    const { settings, journal } = this.state
    const { cluster, sender } = message
    if (this.#markReported('wrong-cluster', sender)) {
      const text = `${who(sender, origin)} belongs to cluster ${cluster}, this node to ${settings.cluster}: refused; check "cluster" and "seeds" there`
      journal.report({ kind: 'wrong-cluster', message: text, peer: sender.name, address: origin.from })
    }
    const exchange = message.type === 'digest' ? message.exchange : undefined
    this.#answer({ reason: 'cluster', expected: settings.cluster, received: cluster, exchange }, origin)
  }

  /** Refuses a process that uses the name of this node, reports it, and tells peers to do the same. */
  refuseName({ sender, exchange }: DigestMessage, origin: Origin): void {
    const { settings, own, peers, random, journal } = this.state
    const [expected, received] = [formatAddress(own.address), formatAddress(sender.address)]
    this.#answer({ reason: 'name', expected, received, exchange }, origin)
    if (!this.#markReported('name', sender)) return
    this.#reportConflict(own.name, expected, received)
    const message = { type: 'refusal', ...envelopeOf(this.state), reason: 'name', expected, received } as const
    for (const peer of peers.live.pick(random, settings.goodbyeFanout)) journal.emit(sendTo(peer, message))
  }

  /** Reports a refusal: a peer refused this node, or a process that uses the peer's name. */
  reportRefusal({ sender, reason, expected, received, exchange }: RefusalMessage, origin: Origin): void {
    const { own, seeds } = this.state
    if (reason === 'name')
      return sender.name === own.name ? undefined : this.#reportConflict(sender.name, expected, received)
    // A node that cannot read a digest does not know the number of its exchange.
    if (exchange === undefined) seeds.refused(origin.from, reason === 'cluster')
    if (this.#isReused(origin.from, reason === 'cluster') || !this.#markReported('refused-by-peer', sender)) return
    const from = who(sender, origin)
    const mismatch = {
      cluster: `cluster is ${received} here, ${expected} there`,
      'protocol-version': `it speaks ${expected}, this node ${received}`,
      certificate: `it expects ${expected}, but ${received}`,
      admission: `"admit" does not accept ${received}`,
    }[reason]
    const message = `${from} refuses this node: ${mismatch}; ${refusalAdvice[reason]}`
    this.state.journal.report({ kind: 'refused-by-peer', message, address: origin.from })
  }

  /** Reports something that is not an acceptable message, and tells its sender why if that helps. */
  refuseInvalid({ kind, detail, refusal, versions }: WireError, origin: Origin): void {
    if (kind === 'unknown-type') return
    if (mismatches.includes(kind)) this.state.seeds.refused(origin.from, false)
    if (versions !== undefined) {
      const [expected, received] = [formatVersions(protocolVersions), formatVersions(versions)]
      this.#answer({ reason: 'protocol-version', expected, received }, origin)
      // The refusal makes the sender change to the common version, so there is no problem to report.
      if (commonVersion(versions) !== undefined) return
    }
    const { monotonicMs } = this.state.now
    // A sender that is not admitted may go on sending, so it gets at most one refusal a minute.
    if (refusal !== undefined && this.#refusals.tryAcquire(origin.from, monotonicMs)) this.#answer(refusal, origin)
    if ((kind === 'refused-key' || kind === 'not-admitted') && this.#isReused(origin.from, false)) return
    // These refusals are not authenticated, so an attacker could flood the log with them.
    if (kind === 'refused-key' && !this.#keyRefusals.tryAcquire(hostOf(origin.from), monotonicMs)) return
    const subject = kind === 'refused-key' ? `${origin.from} cannot read the messages of this node` : origin.from
    const message = `${subject}: ${detail}; ${faultAdvice[kind]}`
    this.state.journal.report({ kind: diagnosticOf[kind] ?? 'refused-message', message, address: origin.from })
  }

  /**
   * Whether a refusal only shows that the address of a peer has gone to another process. Nobody has to act then.
   *
   * A node of another cluster says so. One with another key or certificate cannot, so the peer must have failed or left. This node must
   * also have a live peer, because otherwise its own key or certificate may be the wrong one.
   */
  #isReused(address: string, isOtherCluster: boolean): boolean {
    const owners = [...this.state.peers.all()].filter((peer) => formatAddress(peer.address) === address)
    if (owners.length === 0) return false
    return isOtherCluster || (this.state.peers.live.size > 0 && owners.every(({ status }) => status !== 'alive'))
  }

  #reportConflict(name: PeerName, keeps: string, loses: string): void {
    const message =
      keeps === loses
        ? sharedAddressMessage(keeps)
        : `two processes use the name ${name}: the one at ${keeps} keeps it, the one at ${loses} has to stop; ` +
          'give each process a name of its own'
    this.state.journal.report({ kind: 'name-conflict', message, peer: name, address: loses })
  }

  #answer(refusal: Omit<RefusalMessage, 'type' | 'cluster' | 'sender'>, origin: Origin): void {
    this.state.journal.emit(replyTo(origin, { type: 'refusal', ...envelopeOf(this.state), ...refusal }))
  }

  /** Records a report about the sender's address. Returns false if there was one before. */
  #markReported(kind: string, { address }: Sender): boolean {
    const report = `${kind} ${formatAddress(address)}`
    if (this.#reported.has(report)) return false
    this.#reported.set(report, true)
    return true
  }
}

const who = ({ name }: Sender, { from }: Origin): string => `${name} (${from})`
