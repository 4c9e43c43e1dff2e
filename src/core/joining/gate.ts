import { merge, type Observable } from 'rxjs'
import { formatAddress, hostOf, isSameAddress } from '../lib/address.js'
import { filterMap, perform } from '../lib/operators.js'
import { RateLimiter } from '../lib/pacing.js'
import { type Diagnostic, sharedAddressMessage } from '../state/events.js'
import { commonVersion, formatVersions, protocolVersions, type WireError } from '../state/messages/codec.js'
import type { DigestMessage, InnerMessage, PeerName, RefusalMessage, Sender } from '../state/messages/message.js'
import type { State } from '../state/node-state.js'
import { type Admitted, envelopeOf, type Incoming, type Origin, replyTo, sendTo } from '../state/routing.js'
import { refusesName } from './name-claim.js'
import { answerObserver } from './observer.js'

const upgradeInSteps = 'upgrade one major version of grapevine-rx at a time'
const sameKeys = 'give all nodes the same "encryptionKeys"'

/** The invalid messages that show a node with another version, key or certificate. Any other comes from an unknown program. */
const mismatches: { readonly [K in WireError['kind']]?: readonly [Diagnostic['kind'], advice: string] } = {
  'unknown-version': ['refused-message', upgradeInSteps],
  'other-key': ['other-key', sameKeys],
  'refused-key': ['refused-by-peer', sameKeys],
  'not-admitted': ['not-admitted', 'if it belongs to the cluster, correct its certificate or the option "admit"'],
}

/**
 * Lets the messages of this cluster and protocol version pass. Answers all others with a refusal that names the mismatch. It also answers
 * observers, so that no other part learns of them.
 */
export const gate = (
  messages$: Observable<Incoming>,
  undecodable$: Observable<{ readonly error: WireError; readonly origin: Origin }>,
  state: State<'own' | 'peers' | 'seeds' | 'claim'>,
): Observable<Admitted> => {
  const { own, peers, seeds, settings, random, now, journal } = state
  /** Each address is reported only once, because a misconfigured node sends every second. */
  const once = new RateLimiter({ intervalMs: Infinity })
  const onceAMinute = new RateLimiter({ intervalMs: 60_000 })

  const admit = ({ message, origin }: Incoming): Admitted | undefined => {
    const { sender } = message
    if (message.type === 'refusal') {
      reportRefusal(message, origin)
      return { kind: 'refusal', message, origin }
    }
    if (message.cluster !== settings.cluster) {
      refuseCluster(message, origin)
      return undefined
    }
    if (message.type !== 'digest') return { kind: 'message', message, origin }
    if (settings.isObserver) return undefined
    const isOwnProcess = sender.name === own.name && sender.generation === own.generation
    if (isOwnProcess && isSameAddress(sender.address, own.address)) return { kind: 'echo', message, origin }
    if (message.from !== undefined) {
      journal.emit(replyTo(origin, answerObserver(state, message)))
      return undefined
    }
    if (!refusesName(state, sender)) return { kind: 'message', message, origin }
    refuseName(message, origin)
    return { kind: 'rival', message, origin }
  }

  /** Reports an invalid message, and tells its sender why if that helps. Upgrades cause unknown types, so those are no problem. */
  const refuseInvalid = ({ kind, detail, refusal, versions }: WireError, origin: Origin): void => {
    if (kind === 'unknown-type') return
    const address = origin.from
    if (kind in mismatches) seeds.refused(address, false)
    if (versions !== undefined) {
      const expected = formatVersions(protocolVersions)
      const received = formatVersions(versions)
      answer({ reason: 'protocol-version', expected, received }, origin)
      // The refusal makes the sender change to the common version, so there is no problem to report.
      if (commonVersion(versions) !== undefined) return
    }
    // A sender that is not admitted may go on sending, so it gets at most one refusal a minute.
    if (refusal !== undefined && onceAMinute.tryAcquire(address, now.monotonicMs)) answer(refusal, origin)
    if ((kind === 'refused-key' || kind === 'not-admitted') && isReused(address, false)) return
    // These refusals are not authenticated, so an attacker could flood the log with them.
    if (kind === 'refused-key' && !onceAMinute.tryAcquire(hostOf(address), now.monotonicMs)) return
    const subject = kind === 'refused-key' ? `${address} cannot read the messages of this node` : address
    const [reported, advice] = mismatches[kind] ?? ['refused-message', 'find out which program connects to this port']
    journal.report({ kind: reported, message: `${subject}: ${detail}; ${advice}`, address })
  }

  const refuseCluster = (message: InnerMessage, origin: Origin): void => {
    const { cluster, sender } = message
    if (markReported('wrong-cluster', sender)) {
      const text = `${sender.name} (${origin.from}) belongs to cluster ${cluster}, this node to ${settings.cluster}: refused; check "cluster" and "seeds" there`
      journal.report({ kind: 'wrong-cluster', message: text, peer: sender.name, address: origin.from })
    }
    const exchange = message.type === 'digest' ? message.exchange : undefined
    answer({ reason: 'cluster', expected: settings.cluster, received: cluster, exchange }, origin)
  }

  /** Refuses a process that uses the name of this node, reports it, and tells peers to do the same. */
  const refuseName = ({ sender, exchange }: DigestMessage, origin: Origin): void => {
    const expected = formatAddress(own.address)
    const received = formatAddress(sender.address)
    answer({ reason: 'name', expected, received, exchange }, origin)
    if (!markReported('name', sender)) return
    reportConflict(own.name, expected, received)
    const message = { type: 'refusal', ...envelopeOf(state), reason: 'name', expected, received } as const
    for (const peer of peers.live.pick(random, settings.goodbyeFanout)) journal.emit(sendTo(peer, message))
  }

  /** A peer has refused this node, or a process that uses the peer's name. */
  const reportRefusal = ({ sender, reason, expected, received, exchange }: RefusalMessage, { from }: Origin): void => {
    if (reason === 'name') return sender.name === own.name ? undefined : reportConflict(sender.name, expected, received)
    // A node that cannot read a digest does not know the number of its exchange.
    if (exchange === undefined) seeds.refused(from, reason === 'cluster')
    if (isReused(from, reason === 'cluster') || !markReported('refused-by-peer', sender)) return
    const explanation = {
      cluster: `cluster is ${received} here, ${expected} there; check "cluster" and "seeds" here`,
      'protocol-version': `it speaks ${expected}, this node ${received}; ${upgradeInSteps}`,
      certificate: `it expects ${expected}, but ${received}; give each node a certificate for its name, and check the clocks`,
      admission: `"admit" does not accept ${received}; check the option "admit" there`,
    }[reason]
    const message = `${sender.name} (${from}) refuses this node: ${explanation}`
    journal.report({ kind: 'refused-by-peer', message, address: from })
  }

  /**
   * Whether a refusal only shows that the address of a peer has gone to another process. Nobody has to act then.
   *
   * A node of another cluster says so. One with another key or certificate cannot, so the peer must have failed or left. This node must
   * also have a live peer, because otherwise its own key or certificate may be the wrong one.
   */
  const isReused = (address: string, isOtherCluster: boolean): boolean => {
    const owners = [...peers.all()].filter((peer) => formatAddress(peer.address) === address)
    if (owners.length === 0) return false
    return isOtherCluster || (peers.live.size > 0 && owners.every(({ status }) => status !== 'alive'))
  }

  const reportConflict = (name: PeerName, keeps: string, loses: string): void => {
    const message =
      keeps === loses
        ? sharedAddressMessage(keeps)
        : `two processes use the name ${name}: the one at ${keeps} keeps it, the one at ${loses} has to stop; ` +
          'give each process a name of its own'
    journal.report({ kind: 'name-conflict', message, peer: name, address: loses })
  }

  const answer = (refusal: Omit<RefusalMessage, 'type' | 'cluster' | 'sender'>, origin: Origin): void =>
    journal.emit(replyTo(origin, { type: 'refusal', ...envelopeOf(state), ...refusal }))

  /** Records a report about the sender's address. Returns false if there was one before. */
  const markReported = (kind: string, { address }: Sender): boolean =>
    once.tryAcquire(`${kind} ${formatAddress(address)}`, now.monotonicMs)

  return merge(
    messages$.pipe(filterMap(admit)),
    undecodable$.pipe(perform(({ error, origin }) => refuseInvalid(error, origin))),
  )
}
