import type { Generation } from './generation.js'
import type { Address } from '../lib/address.js'
import type { Json } from '../lib/json.js'
import type { PeerName } from './messages/message.js'

/** A visible change of one key of one peer. */
export interface Update {
  readonly peer: PeerName
  readonly key: string
  readonly kind: 'set' | 'deleted' | 'expired'
  /** The new value of a `set`; `undefined` otherwise. */
  readonly value: Json | undefined
  /** The value that was visible before; `undefined` when there was none. */
  readonly previous: Json | undefined
  /**
   * The owner's version of the write. Each peer's versions ascend without repetition, except that `expired` usually repeats the
   * version of its `set`.
   */
  readonly version: number
  /** When the value expires, Unix ms by this node's wall clock; `undefined` for never. */
  readonly expiresAt: number | undefined
}

interface PeerEvent {
  readonly peer: PeerName
  readonly address: Address
  readonly generation: Generation
  /** Unix ms by this node's wall clock. */
  readonly at: number
}

/** This node declared a peer failed, and why. */
export interface Failure extends PeerEvent {
  readonly kind: 'failed'
  /** -log10 of the probability that the peer was alive, as it looked from here. */
  readonly phi: number
  /** The time since the peer's last newer heartbeat or ack. */
  readonly silentForMs: number
  readonly evidence: {
    /** Probes of this node that the peer did not answer in time. */
    readonly unanswered: number
    /** Probes of this node whose connection was refused or timed out. */
    readonly refused: number
    /** The number of other nodes that had already declared the peer failed. */
    readonly declarations: number
    /** The number of nodes that suspected the peer, including this one. The count stops at six. */
    readonly reporters: number
    /** The reporting nodes whose probes the peer did not answer. */
    readonly unansweredBy: readonly PeerName[]
    /** The reporting nodes that could not connect to the peer. */
    readonly unreachableFrom: readonly PeerName[]
  }
}

/** A peer joined, changed its status, or was forgotten. */
export type MembershipEvent =
  Failure | (PeerEvent & { readonly kind: 'joined' | 'recovered' | 'left' | 'restarted' | 'forgotten' })

/** A problem that a node reports. It never ends a stream. */
export interface Diagnostic {
  readonly kind:
    | 'refused-message' // data arrived that is not a valid message
    | 'wrong-cluster' // a node of another cluster sent a message
    | 'refused-by-peer' // another node refused a message of this one: it has another cluster, protocol version or key
    | 'other-key' // a node uses a key that this one does not accept, or none
    | 'not-admitted' // a message was refused for its sender: its certificate, or the option `admit`
    | 'keys' // a new list of keys is invalid; the old one stays in use
    | 'seeds' // the source of seeds failed, or gave an empty or invalid list
    | 'unencrypted' // messages cross a network without encryption
    | 'not-joined' // the node has neither found nor bootstrapped a cluster
    | 'not-ready' // the node has waited long for work from `delayReady`
    | 'start-failed' // work from `delayReady` failed, so the node stays unready
    | 'unreachable' // a seed does not answer, and the node knows no member
    | 'transport' // a connection was dropped (slow reader, stalled, oversized, too many), or nothing could be sent
    | 'seed-unresolved' // DNS has no address for the name of a seed yet
    | 'self-as-seed' // a seed leads to this node
    | 'address-unreachable' // no peer reaches this node at the address that it advertises
    | 'address-changed' // the automatically discovered address has changed
    | 'generation-raised' // an earlier generation of this node looks newer, so the node raises its generation
    | 'name-conflict' // another process uses this name, and this one stops
    | 'far-future-generation' // a peer's generation is more than 100 years ahead; it is ignored
    | 'own-pause' // this node was suspended or overloaded; no peer fails because of that time
    | 'replication-lag' // this node has lacked writes of a live peer for 20 rounds
    | 'too-many-peers' // there are more than `maxPeers` peers
    | 'too-many-keys' // a peer has more keys than `maxKeysPerPeer` allows
    | 'large-entry' // a peer has an entry above `maxEntryBytes`; it is kept and relayed
    | 'state-full' // the state of all peers exceeds `maxStateBytes`
    | 'write-pressure' // writes wait, because no peer takes them as fast
    | 'value-refused' // a peer's value fails validation
    | 'relayed' // this node cannot connect to a live peer, so its messages take another way
    | 'messages-unavailable' // the messages of `grapevine-rx/messages` could not open
    | 'messages-delayed' // a live peer confirms no messages of `grapevine-rx/messages`
    | 'messages-lost' // this node gave up messages for a peer
    | 'messages-missed' // this node did not get messages of a peer, or could not use them
    | 'clock-ahead' // an entry of a shared map has a time far in the future
    | 'map-file' // the file of a shared map is damaged, or cannot be written
    | 'map-unconfirmed' // this node ends with writes to a shared map that no peer has confirmed
    | 'map-outdated' // a peer brings entries of a shared map that are older than deletions which this node has forgotten
    | 'entities-no-backup' // this node confirms commands of entities alone
    | 'entities-waiting' // entities wait for missing processes
    | 'entities-lost' // entities go on without processes that may hold a newer state
    | 'entities-conflict' // both sides of a partition have changed an entity
    | 'entities-store' // `load` or `save` of entities has failed
    | 'rate-limit-local' // a rate limit counts some requests on this node alone
    | 'entities-not-handed-over' // this process ends with entities that no other has taken over
    | 'handler-failed' // a function of the application threw an error that no caller can receive
    | 'leave-timeout' // the node leaves although work still runs
    | 'job-failed' // the work or the lock of a job threw, or all its attempts were interrupted
    | 'job-late' // a run starts late, or waits: for a node that can run it, or for a run that does not end
    | 'job-skipped' // runs of a job were too late to start
    | 'job-repeated' // a run starts again, or has run on both sides of a partition
    | 'job-clock' // the clock of this node differs from the others, or a wrong clock has moved a job into the future
    | 'stopped' // the application writes to a node that has stopped
    | 'internal-error' // the library or a part of its environment threw, and this node stops
    | 'sink' // a stream that writes a key failed, or emitted a value that `set` refuses
    | 'unknown-key' // a peer's key is not in the schema
  /** What happened, and what to do about it. */
  readonly message: string
  /** The peer, if it is about one. */
  readonly peer?: PeerName
  /** The address, as `host:port`. */
  readonly address?: string
  /** The key, for `large-entry`, `value-refused`, `unknown-key` and `sink`; the name of the job, for `job-...`. */
  readonly key?: string
  /** The number of messages, for `messages-lost` and `messages-missed`. */
  readonly count?: number
}

/** How much this node writes, compared with what its peers take. */
export interface Pressure {
  /** How many writes a second the fastest peer takes while the network is congested; otherwise `Infinity`. */
  readonly limitPerSecond: number
  /** How many writes a second the application makes, on average over the last rounds. */
  readonly wantedPerSecond: number
  /** The number of keys whose latest write waits to be published. */
  readonly waitingKeys: number
}

/** A node that is contacted in a round, and why. */
export interface Contact {
  /** Its address. For a seed it is the configured one, perhaps a DNS name. */
  readonly address: Address
  /** The peer at that address; `undefined` for a seed. */
  readonly peer: PeerName | undefined
  readonly reason: 'live' | 'failed' | 'seed'
}

/** A gossip round. */
export interface Round {
  /** The nodes that got a digest. */
  readonly contacts: readonly Contact[]
  /** How many peers the digest covered, this node included. */
  readonly digestPeers: number
}

/** This node raised its heartbeat. */
export interface Heartbeat {
  /** The generation of this node. */
  readonly generation: Generation
  /** A counter that starts at 1 in each generation. */
  readonly heartbeat: number
}

export const sharedAddressMessage = (address: string): string =>
  `two nodes advertise the address ${address}, perhaps containers on two machines with the same inner address: ` +
  'set the option "advertise" of each to an address at which the others reach it'

/**
 * The evidence of a failure in plain words, on one line.
 *
 * @example explainFailure(failure) // 'It was silent for 1.2 s (phi 9.1). ada and cem could not connect to it.'
 */
export const explainFailure = ({ silentForMs, phi, evidence }: Failure): string => {
  const { unansweredBy, unreachableFrom, declarations } = evidence
  const sentences = [`It was silent for ${(silentForMs / 1000).toFixed(1)} s (phi ${phi.toFixed(1)}).`]
  if (unansweredBy.length > 0) sentences.push(`It did not answer the probes of ${listOf(unansweredBy)}.`)
  if (unreachableFrom.length > 0) sentences.push(`${listOf(unreachableFrom)} could not connect to it.`)
  if (declarations > 0)
    sentences.push(`${declarations} other node${declarations > 1 ? 's' : ''} had already declared it failed.`)
  return sentences.join(' ')
}

const listOf = (names: readonly string[]): string =>
  names.length === 1 ? names.join('') : `${names.slice(0, -1).join(', ')} and ${names.slice(-1).join('')}`
