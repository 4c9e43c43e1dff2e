import * as t from 'io-ts'
import {
  BehaviorSubject,
  concat,
  defer,
  delayWhen,
  EMPTY,
  endWith,
  expand,
  finalize,
  first,
  ignoreElements,
  map,
  merge,
  mergeMap,
  type MonoTypeOperatorFunction,
  type Observable,
  tap,
} from 'rxjs'
import type { Gossip, Namespace, PeerName } from '../index.js'
import { nextTurn$ } from '../lib/slices.js'
import { createMessages, type RequestOptions, type TopicsOf, type TypedMessages } from '../messages/index.js'
import { entriesCodec, type Entry, takeSlice } from './entry.js'
import type { Holder, Holders } from './holders.js'
import { bucketCount, bucketOf, buckets, type Store } from './store.js'

/** So a full copy has 8 pulls in flight. */
const bucketsPerPull = 128
/** Gossip cannot report the failure of a newcomer that it has never shown. */
const probeTimeoutMs = 2000

const hashes = t.refinement(
  t.unknown,
  (json): json is Buffer => Buffer.isBuffer(json) && json.length === 4 * bucketCount,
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

/** The requests between the holders of a map, and their handlers. Each request may safely arrive twice. */
export class Exchange {
  /** Whether the store is a full copy, or the map began here. Only a full copy brings the dead entries that are in no hash. */
  hasCopy = false
  /** The wall clock of a holder at its last response, minus the monotonic clock of this node. */
  readonly clockOffsetsMs = new WeakMap<Holder, number>()
  readonly messages: TypedMessages<Topics>
  /** Other pulls wait for a large one, so that the bulk of the entries comes only once. */
  readonly #hasLargePull = new BehaviorSubject(false)
  /** The pulls in flight arrive together, and so do their responses. Each is the work of one turn. */
  readonly #nextTurn$: Observable<unknown>

  /** @param merge Merges entries into the store. Returns those of the store that win over them. */
  constructor(
    gossip: Gossip,
    name: string,
    private readonly space: Namespace,
    private readonly store: Store,
    private readonly holders: Holders,
    private readonly merge: (entries: readonly Entry[], peer: PeerName) => Entry[],
  ) {
    const messages = (this.messages = createMessages(gossip, { namespace: `map:${name}`, schema }))
    this.#nextTurn$ = nextTurn$(1, space.scheduler)
    messages.answer('pull', (request) => this.#nextTurn$.pipe(map(() => this.#signed(pageFor(store, request)))))
    messages.answer('confirm', (entries, { peer }) =>
      this.#signed({ entries: takeSlice(merge(entries, peer).values()) }),
    )
    messages.answer('push', (entries, { peer }) => {
      merge(entries, peer)
      return holders.ownId
    })
    messages.answer('fetch', (id, { peer }) => this.compare$({ name: peer, id }).pipe(map(() => holders.ownId)))
  }

  /** Call this when the store has the file, and the node knows the members. Until then, newcomers wait. */
  answerComparisons(): void {
    const { store, holders } = this
    this.messages.answer('compare', ({ root, id }, { peer }) => {
      const hashes = root === store.root ? {} : { hashes: Buffer.from(store.hashes) }
      if (id === undefined) return this.#signed(hashes)
      const known = this.hasCopy
        ? { holders: holders.newcomers, forgottenMs: store.forgottenMs }
        : { holders: [...holders.live.values()] }
      this.#welcome({ name: peer, id }, true)
      return this.#signed({ ...hashes, ...known })
    })
  }

  /** Emits when the holder has these entries or better ones. Without entries, the holder fetches all that it lacks. */
  push$(holder: Holder, entries?: readonly Entry[]): Observable<unknown> {
    const { messages, holders } = this
    const id$ = entries
      ? messages.request(holder.name, 'push', entries)
      : messages.request(holder.name, 'fetch', holders.ownId)
    return id$.pipe(tap((id) => checkId(holder, id)))
  }

  /** Like `push$`, but this node then also has the better entries, and the time of the holder. */
  confirm$(holder: Holder, entries: readonly Entry[], options: RequestOptions = {}): Observable<unknown> {
    return this.messages.request(holder.name, 'confirm', entries, options).pipe(this.#from(holder))
  }

  /** Emits when this node has all that the holder had at its response. After an introduction, `true` means a holder with a full copy. */
  compare$(holder: Holder, introduces = false): Observable<boolean> {
    const { messages, store, holders } = this
    const request = { root: store.root, ...(introduces && { id: holders.ownId }) }
    const turn$ = this.#hasLargePull.pipe(first(() => !this.#hasLargePull.value, false))
    return messages.request(holder.name, 'compare', request).pipe(
      this.#from(holder),
      mergeMap((response) => {
        if (introduces) holders.publish()
        for (const other of response.holders ?? []) this.#welcome(other, false)
        const pull$ = defer(() => this.#pullMissing$(holder, response))
        return concat(turn$, pull$).pipe(ignoreElements(), endWith(response.forgottenMs !== undefined))
      }),
    )
  }

  #welcome(newcomer: Holder, hasAsked: boolean): void {
    const probe$ = defer(() => this.confirm$(newcomer, [], { timeoutMs: probeTimeoutMs }))
    this.holders.welcome(newcomer, hasAsked, probe$)
  }

  #pullMissing$(holder: Holder, { hashes, forgottenMs }: Topics['compare']['response']): Observable<unknown> {
    const { store } = this
    if (forgottenMs === undefined || this.hasCopy) {
      const differing = hashes && buckets.filter((bucket) => hashes.readInt32LE(4 * bucket) !== store.hash(bucket))
      return this.#pull$(holder, differing ?? [], (bucket) => store.hash(bucket))
    }
    store.forgottenMs = Math.max(store.forgottenMs, forgottenMs)
    return this.#pull$(holder, buckets, () => null).pipe(tap({ complete: () => (this.hasCopy = true) }))
  }

  /** @param hashOf Spares a bucket that differed only by a write that has arrived meanwhile. */
  #pull$(holder: Holder, all: readonly number[], hashOf: (bucket: number) => number | null): Observable<unknown> {
    const page$ = (part: readonly number[], from: string) =>
      this.messages
        .request(holder.name, 'pull', {
          wanted: part.map((bucket): [number, number | null] => [bucket, hashOf(bucket)]),
          from,
        })
        .pipe(
          delayWhen(() => this.#nextTurn$),
          this.#from(holder),
        )
    const pages$ = (part: readonly number[]) =>
      page$(part, '').pipe(
        expand(({ next }) => (next === undefined ? EMPTY : page$(part.slice(part.indexOf(bucketOf(next))), next))),
      )
    const starts = [...all.keys()].filter((index) => index % bucketsPerPull === 0)
    const pulls$ = merge(...starts.map((start) => pages$(all.slice(start, start + bucketsPerPull))))
    if (starts.length <= 1) return pulls$
    this.#hasLargePull.next(true)
    return pulls$.pipe(finalize(() => this.#hasLargePull.next(false)))
  }

  #signed<R>(content: R): R & t.TypeOf<typeof signature> {
    return { id: this.holders.ownId, wallMs: Math.floor(this.space.clock().wallMs), ...content }
  }

  /** Takes the entries of a response. */
  #from<R extends t.TypeOf<typeof signature> & { readonly entries?: readonly Entry[] | undefined }>(
    holder: Holder,
  ): MonoTypeOperatorFunction<R> {
    return tap(({ id, wallMs, entries = [] }) => {
      checkId(holder, id)
      this.clockOffsetsMs.set(holder, wallMs - this.space.clock().monotonicMs)
      this.merge(entries, holder.name)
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
