// The types emitted by `updates$`, both on nodes and in browsers.
import type { PeerName } from '../../core/state/messages/message.js'

interface UpdateBase<K> {
  /** The name of the peer that owns the key. */
  readonly peer: PeerName
  readonly key: K
  /**
   * The peer's version counter, which increases over the life of its process. A deletion or expiry may have the same
   * version as an earlier update.
   */
  readonly version: number
}

/** A peer published a value. */
export interface SetUpdate<K, V> extends UpdateBase<K> {
  readonly kind: 'set'
  readonly value: V
  /** The value that this update replaces, if there was one. */
  readonly previous: V | undefined
  /**
   * When the value expires, as a Unix timestamp in milliseconds on this node's clock, or `undefined` if it never does.
   * It's rounded, so two subscriptions can see timestamps that differ by a millisecond for the same write.
   */
  readonly expiresAt: number | undefined
  /**
   * Set if the value existed before you subscribed, arrived while the node was joining, or is part of a browser's first
   * snapshot.
   */
  readonly isInitial?: true
  readonly reason?: undefined
}

/**
 * A peer's value was removed. `deleted` means the peer deleted it; `expired` means its TTL ran out, or the peer
 * restarted or was forgotten.
 */
export interface GoneUpdate<K, V, Kind = 'deleted' | 'expired'> extends UpdateBase<K> {
  readonly kind: Kind
  readonly value: undefined
  /** The value that was removed. */
  readonly previous: V
  readonly expiresAt: undefined
  readonly isInitial?: undefined
  /**
   * Explains a removal that wasn't an ordinary deletion or expiry.
   *
   * - `restarted` (with `expired`): the peer restarted, and `peers` now lists the new process.
   * - `forgotten` (with `expired`): the peer was removed from `peers`.
   * - `invalid` (with `deleted`): the value was replaced by one that this node's schema rejects.
   * - `missed` (with `deleted`): the value was removed while the browser was disconnected or far behind, and the server
   *   has no record of it expiring.
   */
  readonly reason?: 'restarted' | 'forgotten' | 'invalid' | 'missed'
}

/** A change to one of a peer's keys. Check `key` and `kind` to narrow the type of `value`. */
export type Update<V extends object> = {
  // One union member per kind lets TypeScript infer a type guard from `(update) => update.kind === 'expired'`.
  [K in keyof V & string]: SetUpdate<K, V[K]> | GoneUpdate<K, V[K], 'deleted'> | GoneUpdate<K, V[K], 'expired'>
}[keyof V & string]
