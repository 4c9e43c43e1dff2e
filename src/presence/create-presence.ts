import {
  delay,
  filter,
  firstValueFrom,
  merge,
  mergeMap,
  type Observable,
  Subject,
  Subscription,
  take,
  takeUntil,
  tap,
} from 'rxjs'
import { anyValue, isCodec, type TypeOf, type ValueCodec, valueCodecOf } from '../api/schema.js'
import {
  type Gossip,
  type Json,
  LifecycleError,
  type Namespace,
  type PeerName,
  type Schema,
  ValueError,
} from '../index.js'
import { checkNode, checkOptions, numberIn, where } from '../lib/arguments.js'
import type { PresenceList } from '../lib/presence-list.js'
import { reasonOf, show } from '../lib/show.js'
import { keyOf } from './entry.js'
import { Members } from './members.js'
import { followPeers$ } from './peers.js'
import { Topics } from './topics.js'
import type { Presence, PresenceChange, PresenceOptions, Tracked } from './types.js'

const maxGraceMs = 86_400_000

/** A second presence on a node would write the same keys as the first. */
const inUse = new WeakSet<Gossip>()

/**
 * Tracks the users that are online in each room, across all nodes. Call it once for a node, before or after its start.
 *
 * @throws `ConfigError` if an option is invalid, `LifecycleError` if the node has an open presence already or has stopped.
 * @see docs/guides/presence.md
 * @example
 * const presence = createPresence(gossip, { schema: z.object({ typing: z.boolean() }) })
 * const tracked = presence.track('room:1', 'ada', { typing: false })
 * presence.list$('room:1').subscribe((list) => console.log(`${list.size} online`))
 */
export function createPresence<S extends Schema[string]>(
  gossip: Gossip,
  options: PresenceOptions & { readonly schema: S },
): Presence<TypeOf<S, 'output'>, TypeOf<S, 'input'>>
export function createPresence<M = Json>(gossip: Gossip, options?: PresenceOptions): Presence<M>
export function createPresence(gossip: Gossip, options: PresenceOptions = {}): Presence<unknown> {
  checkNode('createPresence', gossip)
  const aSchema = where('one io-ts codec or Standard Schema validator for the whole metadata', isCodec)
  checkOptions('createPresence', options, { schema: aSchema, graceMs: numberIn(0, maxGraceMs) })
  const { schema, graceMs = 0 } = options
  if (inUse.has(gossip)) throw new LifecycleError('this node has a presence already: share it, and use several topics')
  inUse.add(gossip)
  return new NodePresence(gossip, schema === undefined ? anyValue : valueCodecOf(schema), graceMs)
}

/** Each entry is one key of the node that tracks it. So it has one writer, and it ends with that node's generation. */
class NodePresence<M> implements Presence<M> {
  readonly #keys: Namespace
  readonly #topics: Topics<M>
  readonly #members: Members<M>
  /** The keys of the entries that have not been unsubscribed. */
  readonly #tracked = new Set<string>()
  readonly #inGrace = new Set<string>()
  /** The keys whose grace begins. */
  readonly #leaving = new Subject<string>()
  readonly #following = new Subscription()
  /** `undefined` before the start. */
  #name: PeerName | undefined
  #serial = 0
  #isClosed = false
  #closing: Promise<void> | undefined

  constructor(
    private readonly gossip: Gossip,
    private readonly codec: ValueCodec,
    private readonly graceMs: number,
  ) {
    this.#keys = gossip.namespace('presence')
    this.#topics = new Topics(this.#keys.scheduler)
    this.#members = new Members(this.#topics, codec, this.#keys)
    this.#topics.holdLists() // until the presence is ready
    const started$ = gossip.members$.pipe(
      filter(({ size }) => size > 0),
      take(1),
      mergeMap(() => this.#start$()),
    )
    const ready$ = gossip.status$.pipe(
      filter(({ kind }) => kind !== 'idle' && kind !== 'joining'),
      take(1),
      mergeMap(() => followPeers$(gossip, this.#members, graceMs)),
      tap(() => this.#topics.releaseLists()),
    )
    const gone$ = this.#leaving.pipe(
      delay(graceMs, this.#keys.scheduler),
      tap((key) => this.#remove(key)),
    )
    const stopped$ = gossip.status$.pipe(filter(({ kind }) => kind === 'stopped'))
    const end = (): void => {
      for (const keys of [this.#tracked, this.#inGrace]) keys.clear()
      void this.close()
    }
    this.#following.add(
      merge(started$, ready$, gone$).pipe(takeUntil(stopped$)).subscribe({ complete: end, error: end }),
    )
  }

  track(topic: string, id: string, meta: unknown): Tracked<M> {
    const key = keyOf(this.#serial++, checked('topic', topic), checked('id', id))
    const publish = (next: unknown): void => {
      if (this.#isClosed) return
      try {
        this.#keys.set(key, this.codec.encode(next) as Json)
      } catch (cause) {
        throw refusal(topic, id, cause)
      }
      this.#tracked.add(key)
      // Reads the value back, so that this node lists exactly the JSON that its peers get.
      this.#listOwn(key, this.#keys.get(key))
    }
    publish(meta)
    return {
      update: (next) => (this.#tracked.has(key) ? publish(next) : undefined),
      unsubscribe: () => this.#untrack(key),
    }
  }

  list(topic: string): PresenceList<M> {
    return this.#topics.list(checked('topic', topic))
  }

  list$(topic: string): Observable<PresenceList<M>> {
    return this.#topics.list$(checked('topic', topic))
  }

  changes$(topic: string, { skipCurrent = false } = {}): Observable<PresenceChange<M>> {
    return this.#topics.changes$(checked('topic', topic), skipCurrent)
  }

  async ready(): Promise<void> {
    // All topics are released together, so the first list of any topic tells.
    if ((await firstValueFrom(this.list$(''), { defaultValue: undefined })) !== undefined) return
    throw new LifecycleError('the presence was closed, or its node stopped, before it was ready')
  }

  close(): Promise<void> {
    this.#isClosed = true
    this.#topics.complete()
    this.#following.unsubscribe()
    const keys = [...this.#tracked, ...this.#inGrace]
    this.#tracked.clear()
    const untracked$ = this.#members.inSlices$(keys, (key) => this.#release(key))
    return (this.#closing ??= untracked$.forEach(() => inUse.delete(this.gossip)))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** Lists the entries from before the start, when the node may have had no name. */
  #start$(): Observable<unknown> {
    this.#name = this.gossip.name
    this.#members.begin(this.#name).isCurrent = true
    return this.#members.inSlices$(this.#tracked, (key) => this.#listOwn(key, this.#keys.get(key)))
  }

  /** A timer ends the grace, and not an expiry of the key: a step of this node's wall clock would bring that forward. */
  #untrack(key: string): void {
    if (!this.#tracked.delete(key)) return
    if (this.graceMs === 0 || this.#name === undefined) return this.#remove(key)
    this.#inGrace.add(key)
    this.#leaving.next(key)
  }

  /** After `close`, no timer runs, so the key expires. */
  #release(key: string): void {
    const json = this.#keys.get(key)
    if (this.graceMs === 0 || this.#name === undefined || json === undefined) this.#remove(key)
    else this.#keys.set(key, json, { ttlMs: this.graceMs })
  }

  #remove(key: string): void {
    this.#inGrace.delete(key)
    this.#keys.delete(key)
    this.#listOwn(key, undefined)
  }

  #listOwn(key: string, json: Json | undefined): void {
    if (this.#name !== undefined) this.#members.update(this.#name, key, json)
  }
}

/** Topics and ids often come from clients, so their type may be wrong. */
const checked = (what: 'topic' | 'id', text: unknown): string => {
  if (typeof text === 'string') return text
  throw new ValueError(`a presence ${what} must be a string, not ${show(text)}`)
}

const limitReasons: Partial<Record<string, string>> = {
  maxKeyBytes: 'topic and id together are too long',
  maxEntryBytes: 'the metadata is too large',
  maxKeysPerPeer: 'this node has too many entries',
  maxStateBytes: 'the entries of this node are too large together',
}

/** Explains an error of the schema or of `set` in the terms of presence. */
const refusal = (topic: string, id: string, cause: unknown): ValueError => {
  const limit = cause instanceof ValueError ? cause.limit : undefined
  const reason =
    limit === undefined
      ? `the metadata is invalid: ${reasonOf(cause instanceof ValueError ? (cause.cause ?? cause) : cause)}`
      : `${limitReasons[limit.name] ?? 'it exceeds a limit'} (limits.${limit.name} = ${limit.max})`
  return new ValueError(`cannot track ${show(id)} in ${show(topic)}: ${reason}`, { cause, limit })
}
