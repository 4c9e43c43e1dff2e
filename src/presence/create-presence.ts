import { filter, merge, type Observable, take, tap } from 'rxjs'
import { isCodec } from '../api/options/schema.js'
import { anyValue, type ValueCodec, valueCodecOf } from '../api/options/value-codec.js'
import {
  ConfigError,
  type Gossip,
  type Json,
  LifecycleError,
  type MembershipEvent,
  type Namespace,
  type PeerName,
  type Schema,
  ValueError,
  type ValuesOf,
} from '../index.js'
import { checkNode, checkOptionNames } from '../lib/arguments.js'
import { reasonOf, show } from '../lib/show.js'
import { keyOf, Members } from './members.js'
import { Topics } from './topics.js'
import type { Presence, PresenceChange, PresenceList, Tracked } from './types.js'

/** A node with any schema. */
type AnyGossip = Pick<Gossip, 'name' | 'namespace' | 'peers' | 'members$' | 'membership$'>

/** A second presence on a node would write the same keys as the first. */
const inUse = new WeakSet<AnyGossip>()

/**
 * Who is online in which room, on all nodes. Call it once for a node, before or after its start.
 *
 * @param options `schema` is an io-ts codec or a Standard Schema validator for the metadata. `track` refuses metadata that does not
 *   fit. A peer's entry that does not fit is hidden, and reported on `diagnostics$`. Without a schema, metadata is any JSON.
 * @throws `ConfigError` if the schema is invalid, `LifecycleError` if the node has a presence already.
 * @see docs/guides/presence.md
 * @example
 * const presence = createPresence(gossip, { schema: z.object({ typing: z.boolean() }) })
 * const tracked = presence.track('room:1', 'ada', { typing: false })
 * presence.list$('room:1').subscribe((list) => console.log(`${list.size} online`))
 */
export function createPresence<S extends Schema[string]>(
  gossip: AnyGossip,
  options: { readonly schema: S },
): Presence<ValuesOf<{ meta: S }>['meta']>
export function createPresence<M = Json>(
  gossip: AnyGossip,
  options?: { readonly schema?: Schema[string] | undefined },
): Presence<M>
export function createPresence(
  gossip: AnyGossip,
  options: { readonly schema?: Schema[string] | undefined } = {},
): Presence<unknown> {
  checkNode('createPresence', gossip)
  checkOptionNames('createPresence', options, ['schema'])
  const { schema } = options
  if (schema !== undefined && !isCodec(schema)) {
    throw new ConfigError(
      `option "schema" must be one io-ts codec or Standard Schema validator for the whole metadata, not ${show(schema)}`,
    )
  }
  if (inUse.has(gossip)) throw new LifecycleError('this node has a presence already: share it, and use several topics')
  inUse.add(gossip)
  return new NodePresence(gossip, schema === undefined ? anyValue : valueCodecOf(schema))
}

/** Each entry is one key of the node that tracks it. So it has one writer, and it ends with that node's generation. */
class NodePresence<M> implements Presence<M> {
  readonly #keys: Namespace
  readonly #codec: ValueCodec
  readonly #topics = new Topics<M>()
  readonly #members: Members<M>
  /** The entries that wait for the start, because the node may have no name before. */
  readonly #beforeStart = new Map<string, Json>()
  #name: PeerName | undefined
  #serial = 0
  #hasStopped = false

  constructor(gossip: AnyGossip, codec: ValueCodec) {
    const keys = gossip.namespace('presence')
    this.#keys = keys
    this.#codec = codec
    this.#members = new Members(this.#topics, codec, keys)
    for (const { name, status } of gossip.peers.values()) {
      if (status === 'alive') this.#members.add(name, keys.entries(name))
    }
    const started$ = gossip.members$.pipe(
      filter(({ size }) => size > 0),
      take(1),
    )
    const stop = (): void => {
      this.#hasStopped = true
      this.#topics.complete()
    }
    merge(
      started$.pipe(tap(() => this.#start(gossip.name))),
      gossip.membership$.pipe(tap((event) => this.#follow(event))),
      // Not the value of the update: after a membership event, `entries` has read the result of updates that are yet to be emitted.
      keys.updates$.pipe(tap(({ peer, key }) => this.#members.update(peer, key, keys.value(peer, key)))),
    ).subscribe({ complete: stop, error: stop })
  }

  track(topic: string, id: string, meta: unknown): Tracked<M> {
    const key = keyOf(this.#serial++, checked('topic', topic), checked('id', id))
    let isTracked = true
    const update = (next: unknown): void => {
      if (!isTracked || this.#hasStopped) return
      try {
        this.#keys.set(key, this.#codec.encode(next) as Json)
      } catch (cause) {
        throw refusal(topic, id, cause)
      }
      this.#listOwn(key)
    }
    const unsubscribe = (): void => {
      if (!isTracked || this.#hasStopped) return
      isTracked = false
      this.#keys.delete(key)
      this.#listOwn(key)
    }
    update(meta)
    return { update, unsubscribe }
  }

  list(topic: string): PresenceList<M> {
    return this.#topics.list(checked('topic', topic))
  }

  list$(topic: string): Observable<PresenceList<M>> {
    return this.#topics.list$(checked('topic', topic))
  }

  changes$(topic: string): Observable<PresenceChange<M>> {
    return this.#topics.changes$(checked('topic', topic))
  }

  #start(name: PeerName): void {
    this.#name = name
    this.#members.add(name, this.#beforeStart)
    this.#beforeStart.clear()
  }

  #follow({ kind, peer }: MembershipEvent): void {
    const isAlive = kind === 'joined' || kind === 'recovered' || kind === 'restarted'
    if (isAlive) this.#members.add(peer, this.#keys.entries(peer))
    else this.#members.remove(peer)
  }

  /** Reads the value back, so that this node lists exactly the JSON that its peers get. */
  #listOwn(key: string): void {
    const json = this.#keys.get(key)
    if (this.#name !== undefined) this.#members.update(this.#name, key, json)
    else if (json === undefined) this.#beforeStart.delete(key)
    else this.#beforeStart.set(key, json)
  }
}

/** Topics and ids often come from clients, so their type may be wrong. */
const checked = (what: 'topic' | 'id', text: unknown): string => {
  if (typeof text === 'string') return text
  throw new ValueError(`a presence ${what} must be a string, not ${show(text)}`)
}

const limitReasons = {
  maxKeyBytes: 'topic and id together are too long',
  maxEntryBytes: 'the metadata is too large',
  maxKeysPerPeer: 'this node is full',
  maxStateBytes: 'this node is full',
}

/** Explains an error of the schema or of `set` in the terms of presence. */
const refusal = (topic: string, id: string, cause: unknown): ValueError => {
  const limit = cause instanceof ValueError ? cause.limit : undefined
  const reason =
    limit === undefined
      ? `the metadata is invalid: ${reasonOf(cause instanceof ValueError ? (cause.cause ?? cause) : cause)}`
      : `${limitReasons[limit.name]} (limits.${limit.name} = ${limit.max})`
  return new ValueError(`cannot track ${show(id)} in ${show(topic)}: ${reason}`, { cause, limit })
}
