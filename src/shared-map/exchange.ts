import * as t from 'io-ts'
import {
  BehaviorSubject,
  bufferCount,
  concat,
  defer,
  delayWhen,
  EMPTY,
  endWith,
  expand,
  finalize,
  first,
  from,
  ignoreElements,
  map,
  mergeMap,
  Observable,
  tap,
} from 'rxjs'
import { openChannels } from '../api/channels.js'
import type { GossipInstance } from '../api/gossip.js'
import { type AnyValues, ConfigError, type PeerName } from '../index.js'
import { show } from '../lib/show.js'
import { nextTurn$ } from '../lib/slices.js'
import { createMessages, type RequestOptions, type TopicsOf, type TypedMessages } from '../messages/index.js'
import type { Holder, Holders, MapContext } from './holders.js'
import { bucketOf, buckets, entriesCodec, type Entry, type Store, takeSlice, textOf, valueAt } from './store.js'

/** So a full copy has 8 pulls in flight. */
const bucketsPerPull = 128
/** Gossip cannot report the failure of a newcomer that it has never shown. */
const probeTimeoutMs = 2000
/** A stamp that is further ahead of the wall clock is reported. */
const maxAheadMs = 60_000

const hashes = t.refinement(
  t.unknown,
  (json): json is Buffer => Buffer.isBuffer(json) && json.length === 4 * buckets.length,
)
/** A response names the process that gives it, and its time. */
const signature = t.type({ id: t.number, wallMs: t.number })
const response = <P extends t.Props>(props: P) => t.intersection([signature, t.partial(props)])

const schema = {
  /**
   * A node that catches up introduces itself with its `id`. A holder with a full copy then adds `forgottenMs` and the other newcomers.
   * Any other holder names all that it knows.
   */
  compare: {
    request: t.intersection([t.type({ root: t.number }), t.partial({ id: t.number })]),
    response: response({ hashes, holders: t.array(t.type({ name: t.string, id: t.number })), forgottenMs: t.number }),
  },
  /** Each bucket has the asker's hash, or `null` for a full copy. `next` is the first key that did not fit, and the next `from`. */
  pull: {
    request: t.type({ wanted: t.array(t.tuple([t.number, t.union([t.number, t.null])])), from: t.string }),
    response: response({ entries: entriesCodec, next: t.string }),
  },
  /** The response has the entries that win over these. */
  confirm: { request: entriesCodec, response: response({ entries: entriesCodec }) },
  /** Each write goes to each holder, so the response is only that holder's id. */
  push: { request: entriesCodec, response: t.number },
  /** Makes a holder compare with the asker, whose id this is. */
  fetch: { request: t.number, response: t.number },
}
type Topics = TopicsOf<typeof schema>
type Wish = Topics['pull']['request']['wanted'][number]

/** The requests between the holders of a map, and their handlers. Each request may safely arrive twice. */
export class Exchange {
  /** Whether the store is a full copy, or the map began here. Only a full copy brings the dead entries that are in no hash. */
  hasCopy = false
  readonly messages: TypedMessages<Topics>
  /** Other pulls wait for a large one, so that the bulk of the entries comes only once. */
  readonly #hasLargePull = new BehaviorSubject(false)
  /** The pulls in flight arrive together, and so do their responses. Each is the work of one turn. */
  readonly #nextTurn$: Observable<unknown>
  readonly #writersAhead = new Set<number>()

  constructor(
    private readonly context: MapContext,
    private readonly holders: Holders,
  ) {
    const { gossip, name, space, id: ownId, store } = context
    const messages = (this.messages = createMessages(gossip, { namespace: `map:${name}`, schema }))
    this.#nextTurn$ = nextTurn$(1, space.scheduler)
    messages.answer('pull', (request) => this.#nextTurn$.pipe(map(() => this.#signed(pageFor(store, request)))))
    messages.answer('confirm', (entries, { peer }) =>
      this.#signed({ entries: takeSlice(this.#merge(entries, peer).values()) }),
    )
    messages.answer('push', (entries, { peer }) => {
      this.#merge(entries, peer)
      return ownId
    })
    messages.answer('fetch', (id, { peer }) => this.compare$({ name: peer, id }).pipe(map(() => ownId)))
  }

  /** Call this when the store has the file, and the node knows the members. Until then, newcomers wait. */
  answerComparisons(): void {
    const { store } = this.context
    this.messages.answer('compare', ({ root, id }, { peer }) => {
      const hashes = root === store.root ? {} : { hashes: Buffer.from(store.hashes) }
      if (id === undefined) return this.#signed(hashes)
      const known = this.hasCopy
        ? { holders: this.holders.newcomers, forgottenMs: store.forgottenMs }
        : { holders: [...this.holders.live.values()].map(({ name, id }) => ({ name, id })) }
      this.#welcome({ name: peer, id }, true)
      return this.#signed({ ...hashes, ...known })
    })
  }

  /** Emits when the holder has these entries or better ones. */
  push$(holder: Holder, entries: readonly Entry[]): Observable<unknown> {
    return this.messages.request(holder.name, 'push', entries).pipe(tap((id) => checkId(holder, id)))
  }

  /** Emits when the holder has fetched all that it lacks. */
  fetch$(holder: Holder): Observable<unknown> {
    return this.messages.request(holder.name, 'fetch', this.context.id).pipe(tap((id) => checkId(holder, id)))
  }

  /** Like `push$`, but this node then also has the better entries, and the time of the holder. */
  confirm$(holder: Holder, entries: readonly Entry[], options: RequestOptions = {}): Observable<unknown> {
    const response$ = this.messages.request(holder.name, 'confirm', entries, options)
    return response$.pipe(tap((response) => this.#take(holder, response)))
  }

  /** Emits when this node has all that the holder had at its response. After an introduction, `true` means a holder with a full copy. */
  compare$(holder: Holder, introduces = false): Observable<boolean> {
    const { store, id } = this.context
    const turn$ = this.#hasLargePull.pipe(first(() => !this.#hasLargePull.value, false))
    return this.messages.request(holder.name, 'compare', { root: store.root, ...(introduces && { id }) }).pipe(
      mergeMap((response) => {
        this.#take(holder, response)
        for (const other of response.holders ?? []) this.#welcome(other, false)
        const pull$ = defer(() => this.#pullMissing$(holder, response))
        return concat(introduces ? this.holders.publish$() : EMPTY, turn$, pull$).pipe(
          ignoreElements(),
          endWith(response.forgottenMs !== undefined),
        )
      }),
    )
  }

  #welcome(newcomer: Holder, hasAsked: boolean): void {
    const probe$ = defer(() => this.confirm$(newcomer, [], { timeoutMs: probeTimeoutMs }))
    this.holders.welcome(newcomer, hasAsked, probe$)
  }

  #pullMissing$(holder: Holder, { hashes, forgottenMs }: Topics['compare']['response']): Observable<unknown> {
    const { store } = this.context
    if (forgottenMs === undefined || this.hasCopy) {
      const differing = hashes && buckets.filter((bucket) => hashes.readInt32LE(4 * bucket) !== store.hash(bucket))
      return this.#pull$(holder, differing ?? [], (bucket) => [bucket, store.hash(bucket)])
    }
    store.forgottenMs = Math.max(store.forgottenMs, forgottenMs)
    return this.#pull$(holder, buckets, (bucket) => [bucket, null]).pipe(tap({ complete: () => (this.hasCopy = true) }))
  }

  /** @param wish Its current hash spares a bucket that differed only by a write that has arrived meanwhile. */
  #pull$(holder: Holder, all: readonly number[], wish: (bucket: number) => Wish): Observable<unknown> {
    const page$ = (part: readonly number[], from: string) =>
      this.messages.request(holder.name, 'pull', { wanted: part.map(wish), from }).pipe(
        delayWhen(() => this.#nextTurn$),
        tap((response) => this.#take(holder, response)),
      )
    const pages$ = (part: readonly number[]) =>
      page$(part, '').pipe(
        expand(({ next }) => (next === undefined ? EMPTY : page$(part.slice(part.indexOf(bucketOf(next))), next))),
      )
    const pulls$ = from(all).pipe(bufferCount(bucketsPerPull), mergeMap(pages$))
    if (all.length <= bucketsPerPull) return pulls$
    this.#hasLargePull.next(true)
    return pulls$.pipe(finalize(() => this.#hasLargePull.next(false)))
  }

  #signed<R>(content: R): R & t.TypeOf<typeof signature> {
    return { id: this.context.id, wallMs: Math.floor(this.context.space.clock().wallMs), ...content }
  }

  /** Takes the time and the entries of a response. */
  #take(holder: Holder, { id, wallMs, entries = [] }: Topics['confirm']['response']): void {
    checkId(holder, id)
    holder.clockOffsetMs = wallMs - this.context.space.clock().monotonicMs
    this.#merge(entries, holder.name)
  }

  #merge(entries: readonly Entry[], peer: PeerName): Entry[] {
    const { store, space, name } = this.context
    const { wallMs } = space.clock()
    const isOld = (entry: Entry) => entry.stamp / 1000 <= store.forgottenMs && valueAt(entry, wallMs) !== undefined
    const returning = entries.filter((entry) => this.hasCopy && isOld(entry) && store.get(entry.key) === undefined)
    if (returning[0] !== undefined) {
      const [{ key }, count] = [returning[0], returning.length]
      const message = `${peer} brings ${count} old entries into the shared map "${name}", such as ${show(key)}; they may be deleted ones, because this node has forgotten deletions from that time`
      space.report({ kind: 'map-outdated', message, peer, key, count })
    }
    const aheadMs = ({ stamp }: Entry): number => stamp / 1000 - wallMs
    const ahead = entries.find((entry) => aheadMs(entry) > maxAheadMs && !this.#writersAhead.has(entry.writerId))
    if (ahead !== undefined) {
      this.#writersAhead.add(ahead.writerId)
      const message =
        `${peer} brings ${show(ahead.key)} into the shared map "${name}" with a time ${Math.round(aheadMs(ahead) / 1000)} s in the future: ` +
        'such a write wins over later ones whose writers have not seen it; synchronize the clocks of all machines'
      space.report({ kind: 'clock-ahead', message, peer, key: ahead.key })
    }
    return entries.flatMap((entry) => {
      const current = store.put(entry)
      return current.stamp === entry.stamp && current.writerId === entry.writerId ? [] : current
    })
  }
}

/** A later process of the same name knows nothing of earlier requests. */
const checkId = (holder: Holder, id: number): void => {
  if (id !== holder.id) throw new Error(`${holder.name} has restarted`)
}

const pageFor = (store: Store, request: Topics['pull']['request']) => {
  const unsent = entriesFor(store, request)
  const [entries, next] = [takeSlice(unsent), unsent.next().value]
  return { entries, ...(next && { next: next.key }) }
}

/** The keys of a bucket are sorted, so that a pull can continue inside a bucket with large values. */
function* entriesFor(store: Store, { wanted, from }: Topics['pull']['request']): Generator<Entry, undefined> {
  for (const [index, [bucket, hash]] of wanted.entries()) {
    if (hash === store.hash(bucket)) continue
    const entries = store.entriesIn(bucket).filter(({ key }) => index > 0 || key >= from)
    yield* entries.sort((a, b) => (a.key < b.key ? -1 : 1))
  }
}

export const readerService = (name: string): string => `map-reader:${name}`

/**
 * Lets an observer read the store, while the result is subscribed to. No member can connect to an observer, so it cannot use messages.
 * Each of its frames gets the next slice over the same channel, and an empty slice at the end.
 */
export const serveReaders$ = ({ gossip, name, store }: MapContext): Observable<never> => {
  const node = gossip as unknown as GossipInstance<AnyValues>
  if (node.config.settings.isObserver)
    throw new ConfigError('an observer cannot hold a shared map: use a member, or "grapevine-rx map"')
  return new Observable(() => {
    const channels = openChannels(node, {
      service: readerService(name),
      maxFrameBytes: 1,
      accept: (channel) => {
        const entries = store.entries()
        const received = (): void => void channel.write(Buffer.from(textOf(takeSlice(entries))))
        return { received, drained: () => undefined, closed: () => undefined }
      },
    })
    channels.listening.catch(() => undefined) // the messages of the map report it
    return channels.close
  })
}
