// Browsers get these types, too, so they refer to nothing of Node.
import type { Observable } from 'rxjs'
import type { Failure } from '../../core/state/events.js'
import type { PeerName, Status } from '../../core/state/messages/message.js'
import type { FamilyValues } from '../../../lib/key-family.js'
import type { Update } from './update.js'

/** What both a node and a page know of a peer. */
export interface ClusterPeer {
  readonly name: PeerName
  /** Distinguishes the processes that have used this name. A restart raises it. */
  readonly generation: number
  /** `failed`: the node concluded that the peer is gone. `left`: the peer said goodbye. */
  readonly status: Status
  /** Since when the peer has this status, in Unix ms by the clock of the node. For a page, that is the node that serves its feed. */
  readonly since: number
  /** Its option `roles`. */
  readonly roles: readonly string[]
  /** Its option `zone`, or else the host of its address. The nodes of one zone can fail together. */
  readonly zone: string
  /** Whether it takes work: it is alive, does not wait for `delayReady`, and does not drain. */
  readonly isReady: boolean
  /** Whether it is alive and has called `drain` or `leave`. It still communicates, but should get no new work. */
  readonly isDraining: boolean
  /** The last failure of this peer that the node reported, with its evidence. It stays after the peer has recovered. */
  readonly lastFailure?: Failure | undefined
}

/** Restricts the members whose values `values$` shows. By default, all live members count. */
export interface ValuesOptions {
  /** Only members with this role count. */
  readonly role?: string | undefined
  /** Only members in this zone count. */
  readonly zone?: string | undefined
  /** `false` leaves out the members that drain. Use it when you choose a member for new work. */
  readonly includeDraining?: boolean | undefined
  /** `false` leaves out the members that still wait for `delayReady`. */
  readonly includeStarting?: boolean | undefined
}

/** The streams of `Gossip` that `injectCluster()` has, too. A pipe that takes them runs on both sides. */
export interface ClusterStreams<V extends object = Record<string, unknown>> {
  readonly updates$: Observable<Update<V>>
  /** Emits the current peers by name, and then each change. For a page, the node that serves its feed is a peer, too. */
  readonly peers$: Observable<ReadonlyMap<PeerName, ClusterPeer>>
  readonly failures$: Observable<Failure>
  /** Emits once when all initial values have arrived, also to later subscribers. */
  readonly membersKnown$: Observable<unknown>
  /** The values of a family, by key and then by the name of the live member. Emits the current map, and then one for each change. */
  values$<K extends keyof V & `${string}*`>(family: K, options?: ValuesOptions): Observable<FamilyValues<V, K>>
  /** The same for one key, by the name of the live member. */
  values$<K extends keyof V & string>(key: K, options?: ValuesOptions): Observable<ReadonlyMap<string, V[K]>>
}
