import type { Observable, Unsubscribable } from 'rxjs'
import type { Writable } from '../api/types.js'
import type { Json, PeerName } from '../index.js'

/**
 * Who is present in a topic: for each id the metadata of its entries, such as one for each browser tab. All nodes show the ids and
 * their metadata in the same order.
 *
 * A list never changes. It has the methods of a `ReadonlyMap`, but is no instance of `Map`: `new Map(list)` makes one.
 */
export type PresenceList<M> = ReadonlyMap<string, readonly M[]>

/** The result of one call of `track`, on any node. */
export interface PresenceEntry<M> {
  readonly topic: string
  readonly id: string
  /** Distinguishes this entry from all other current entries. The same on all nodes. */
  readonly ref: string
  /** The node that tracks the entry. It may be this node. */
  readonly peer: PeerName
  readonly meta: M
}

/** An entry joined a topic, got other metadata, or left. */
export type PresenceChange<M> = PresenceEntry<M> &
  (
    | {
        readonly kind: 'joined'
        /** Whether the id had no entry in this topic: the user has come online. */
        readonly isFirst: boolean
      }
    | {
        readonly kind: 'updated'
        /** The metadata before the update. */
        readonly previous: M
      }
    | {
        readonly kind: 'left'
        /** Whether the id has no other entry in this topic: the user has gone offline. */
        readonly isLast: boolean
      }
  )

/** An entry of this node. It lasts until `unsubscribe`, or until the node stops. */
export interface Tracked<M> extends Unsubscribable {
  /**
   * Replaces the metadata. Does nothing if the metadata is equal, or if the entry has ended.
   *
   * @throws `ValueError` if the metadata is invalid or too large. The entry keeps its metadata then.
   */
  update(meta: Writable<M>): void
  /** Removes the entry on all nodes. Idempotent. */
  unsubscribe(): void
}

/**
 * The entries of this node and of all live peers, by topic. `M` is the type of their metadata.
 *
 * The entries of a peer leave when it fails, leaves or restarts. They join again when it recovers.
 *
 * The streams never error, and complete when the node stops. A subscriber may call any method: it gets the resulting change after
 * all subscribers have received the current one.
 */
export interface Presence<M = Json> {
  /**
   * Adds an entry. This node lists it at once, or from its start on if it has not started yet. After the node has stopped, the call
   * does nothing.
   *
   * @param topic For example a room.
   * @param id For example a user. An id may have many entries in a topic, on any nodes.
   * @throws `ValueError` if topic and id are too long, the metadata is invalid or too large, or the node is full. Its `limit` names
   *   the limit that was exceeded, if any. Nothing has changed then.
   * @example
   * const tracked = presence.track('room:1', user.id, { typing: false })
   * socket.on('close', () => tracked.unsubscribe())
   */
  track(topic: string, id: string, meta: Writable<M>): Tracked<M>
  /**
   * The current list of a topic. The call copies nothing, so `list(topic).has(id)` is fast in a topic of any size.
   *
   * @throws `ValueError` if the topic is not a string. `list$` and `changes$` do the same.
   */
  list(topic: string): PresenceList<M>
  /** `list`: the current one to a new subscriber, then one for each change. All entries of a failed peer leave in one change. */
  list$(topic: string): Observable<PresenceList<M>>
  /** The changes of a topic. A new subscriber first gets `joined` for each current entry. */
  changes$(topic: string): Observable<PresenceChange<M>>
}
