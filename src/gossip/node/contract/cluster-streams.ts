// Browsers get these types, too, so they refer to nothing of Node.
import type { Observable } from 'rxjs'
import type { Failure } from '../../core/state/events.js'
import type { FamilyValues } from '../../../lib/key-family.js'
import type { Update } from './update.js'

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
  readonly failures$: Observable<Failure>
  /** Emits once when all initial values have arrived, also to later subscribers. */
  readonly membersKnown$: Observable<unknown>
  /** The values of a family, by key and then by the name of the live member. Emits the current map, and then one for each change. */
  values$<K extends keyof V & `${string}*`>(family: K, options?: ValuesOptions): Observable<FamilyValues<V, K>>
  /** The same for one key, by the name of the live member. */
  values$<K extends keyof V & string>(key: K, options?: ValuesOptions): Observable<ReadonlyMap<string, V[K]>>
}
