// What `updates$` emits, on a node and in a browser.
import type { PeerName } from '../../core/state/messages/message.js'

interface UpdateBase<K> {
  /** The name of the peer that owns the key. */
  readonly peer: PeerName
  readonly key: K
  /** The owner's version: ascending for one process of a peer. An end may repeat an earlier version. */
  readonly version: number
}

/** A peer published a value. */
export interface SetUpdate<K, V> extends UpdateBase<K> {
  readonly kind: 'set'
  readonly value: V
  /** The value that this update replaces, if there was one. */
  readonly previous: V | undefined
  /** When it expires, Unix ms by this node's wall clock; `undefined` for never. */
  readonly expiresAt: number | undefined
  /** Set if the value was there before the subscription, or has come with the join or a browser's first snapshot. */
  readonly isInitial?: true
  readonly reason?: undefined
}

/** A peer's value is gone. `deleted`: its owner removed it. `expired`: its time has run out, or its owner's process is gone. */
export interface GoneUpdate<K, V, Kind = 'deleted' | 'expired'> extends UpdateBase<K> {
  readonly kind: Kind
  readonly value: undefined
  /** The value that has ended. */
  readonly previous: V
  readonly expiresAt: undefined
  readonly isInitial?: undefined
  /**
   * Set if the value ended early. It `expired`, because its owner has `restarted` or is `forgotten`: `peers` then has the new process, or
   * none. Or it counts as `deleted`, because a value that is `invalid` by this node's schema has replaced it, or because a
   * browser has `missed` its end while it was disconnected, and the server knows of no expiry.
   */
  readonly reason?: 'restarted' | 'forgotten' | 'invalid' | 'missed'
}

/** A change of one key of one peer; testing `key` (and `kind`) narrows the value. */
export type Update<V extends object> = {
  // With one member for each kind, TypeScript infers a type guard from `(update) => update.kind === 'expired'`.
  [K in keyof V & string]: SetUpdate<K, V[K]> | GoneUpdate<K, V[K], 'deleted'> | GoneUpdate<K, V[K], 'expired'>
}[keyof V & string]
