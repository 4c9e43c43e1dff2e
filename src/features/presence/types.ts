import type { Observable, Unsubscribable } from 'rxjs'
import type { Json, PeerName, Schema, Writable } from '../../gossip/index.js'
import type { PresenceList } from '../../lib/presence-list.js'

/** The options of `createPresence`. Give all nodes the same. */
export interface PresenceOptions {
  /**
   * An io-ts codec or a Standard Schema validator for the metadata. `track` refuses metadata that fails validation. Such an entry of a
   * peer is hidden, and reported on `diagnostics$`. Without a schema, metadata is any JSON.
   */
  readonly schema?: Schema[string] | undefined
  /**
   * How long an entry stays listed after `unsubscribe`, and after its node has left, failed or restarted. In milliseconds, at most a
   * day. A user who reconnects within this time, to any server, never leaves the list.
   *
   * @defaultValue `0`
   */
  readonly graceMs?: number | undefined
}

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
  /** Removes the entry on all nodes, after `graceMs`. Idempotent. */
  unsubscribe(): void
}

/**
 * The entries of this node and of all live peers, by topic. `M` is the type of their metadata. `track` takes a `W`, which differs
 * if the schema transforms its input.
 *
 * The entries of a peer leave `graceMs` after it fails, leaves or restarts. They join only when this node's copy of the peer is current.
 *
 * The streams never error, and complete on `close` and when the node stops. A subscriber may call any method: it gets the resulting change after
 * all subscribers have received the current one.
 *
 * The metadata is frozen, including the arrays and plain objects that the schema returns.
 */
export interface Presence<M = Json, W = M> extends AsyncDisposable {
  /**
   * Adds an entry. This node lists it at once, or from its start on if it has not started yet. After `close` or the node's stop, the
   * call does nothing.
   *
   * @param topic For example a room.
   * @param id For example a user. An id may have many entries in a topic, on any nodes.
   * @param meta Required. Pass `{}` if the entry has no metadata.
   * @throws `ValueError` if topic and id are too long, the metadata is invalid or too large, or presence has used its share of
   *   the node's limits. Its `limit` names the limit, if any. Nothing has changed then.
   * @example
   * const tracked = presence.track('room:1', user.id, { typing: false })
   * socket.on('close', () => tracked.unsubscribe())
   */
  track(topic: string, id: string, meta: Writable<W>): Tracked<W>
  /**
   * The current list of a topic. The call copies nothing, so `list(topic).has(id)` is fast in a topic of any size.
   *
   * @throws `ValueError` if the topic is not a string. `list$` and `changes$` do the same.
   */
  list(topic: string): PresenceList<M>
  /**
   * Emits the current `list`, and then a new one for each change. The first list waits for `ready`. All entries of a peer
   * leave or return in one list, although `list` and `changes$` show a thousand in each turn of the event loop.
   */
  list$(topic: string): Observable<PresenceList<M>>
  /**
   * The changes of a topic. A new subscriber first gets `joined` for each current entry, unless `skipCurrent` is set: a thousand at
   * once, and a thousand in each further turn of the event loop. Its later changes wait for these.
   */
  changes$(topic: string, options?: { readonly skipCurrent?: boolean }): Observable<PresenceChange<M>>
  /**
   * Resolves when the lists are complete: the node has joined and lists the current entries of its live peers. If other nodes still
   * list the entries of a server that went before this node joined, it also waits for the end of their `graceMs`. It gives up on a peer
   * whose copy has not caught up after 20 s, and reports `replication-lag`.
   *
   * Rejects with a `LifecycleError` if the presence is closed or the node stops before.
   */
  ready(): Promise<void>
  /** Unsubscribes all entries of this node, and completes the streams. The node goes on. Idempotent. */
  close(): Promise<void>
}
