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
  type Observable,
  tap,
} from 'rxjs'
import type { PeerName } from '../index.js'
import { show } from '../lib/show.js'
import { nextTurn$ } from '../lib/slices.js'
import { createMessages, type RequestOptions, type TypedMessages } from '../messages/index.js'
import type { MapContext } from './context.js'
import { type Entry, takeSlice, valueAt } from './entries.js'
import type { Holder, Holders, NewcomerSource } from './holders.js'
import { bucketsBefore, pageFor, pageRequestOf, type Remainder, remainderAt } from './pages.js'
import { type Requests, requestSchemaOf, type Responder } from './requests.js'
import { buckets } from './store.js'

/** So a full copy has 8 pulls in flight. */
const bucketsPerPull = 128
/** Gossip cannot report the failure of a newcomer that it has never shown. */
const probeTimeoutMs = 2000
/**
 * For the requests that move entries. A late one is still on its way, so a repetition would only add its bytes to a busy link. Messages
 * end a request much earlier if its peer has gone, or confirms nothing.
 */
const patiently: RequestOptions = { timeoutMs: 300_000 }
/** A stamp that is further ahead of the wall clock is reported. */
const maxAheadMs = 60_000

/** The result of a comparison. */
export interface Compared {
  /** Whether the holder has a full copy. It tells that only after an introduction. */
  readonly hasFullCopy: boolean
}

/**
 * Makes the requests to other holders, and answers theirs. Each stream makes one attempt, and errors if a request fails or the holder
 * has restarted. `Holders` repeats them.
 */
export class Exchange {
  /** Whether the store is a full copy, or the map began here. Only a full copy brings the dead entries that are in no hash. */
  hasFullCopy = false
  /**
   * The buckets that no full copy has brought yet. A copy that a pause or an error has ended goes on with these. If it began again, a
   * busy node might never finish.
   */
  readonly #uncopied = new Set(buckets)
  readonly #messages: TypedMessages<Requests>
  /** Other pulls wait for a large one, so that the bulk of the entries comes only once. */
  readonly #hasLargePull = new BehaviorSubject(false)
  /** The pulls in flight arrive together, and so do their responses. Each is the work of one turn. */
  readonly #nextTurn$: Observable<unknown>
  /** The writers whose clocks this node has reported. */
  readonly #writersAhead = new Set<number>()

  constructor(
    private readonly context: MapContext,
    private readonly holders: Holders,
  ) {
    const { gossip, name, space, id: ownId, store } = context
    const schema = requestSchemaOf(() => space.clock().wallMs)
    this.#messages = createMessages(gossip, { namespace: `map:${name}`, schema })
    this.#nextTurn$ = nextTurn$(1, space.scheduler)
    this.#messages.answer('pull', (request) => this.#nextTurn$.pipe(map(() => this.#response(pageFor(store, request)))))
    this.#messages.answer('confirm', (entries, { peer }) => {
      const winners = this.#merge(entries, peer)
      return this.#response({ entries: takeSlice(winners.values()) })
    })
    this.#messages.answer('push', (entries, { peer }) => {
      this.#merge(entries, peer)
      return ownId
    })
    this.#messages.answer('fetch', (id, { peer }) => this.compare$({ name: peer, id }).pipe(map(() => ownId)))
  }

  /** Call this when the store has the file, and the node knows the members. Until then, newcomers wait. */
  answerComparisons(): void {
    const { store } = this.context
    this.#messages.answer('compare', ({ root, id }, { peer }) => {
      const hashes = root === store.root ? {} : { hashes: Buffer.from(store.hashes) }
      if (id === undefined) return this.#response(hashes)
      const known = this.hasFullCopy
        ? { holders: this.holders.newcomers, forgottenMs: store.forgottenMs }
        : { holders: this.holders.firstHand }
      this.#welcome({ name: peer, id }, 'itself')
      return this.#response({ ...hashes, ...known })
    })
  }

  close(): Promise<void> {
    return this.#messages.close()
  }

  /** Emits when the holder has these entries or better ones. */
  push$(holder: Holder, entries: readonly Entry[]): Observable<unknown> {
    return this.#messages.request(holder.name, 'push', entries, patiently).pipe(tap((id) => checkId(holder, id)))
  }

  /** Emits when the holder has fetched from this node all that it lacks. */
  fetch$(holder: Holder): Observable<unknown> {
    return this.#messages
      .request(holder.name, 'fetch', this.context.id, patiently)
      .pipe(tap((id) => checkId(holder, id)))
  }

  /** Like `push$`, but this node then also has the better entries, and the time of the holder. */
  confirm$(holder: Holder, entries: readonly Entry[], options = patiently): Observable<unknown> {
    const response$ = this.#messages.request(holder.name, 'confirm', entries, options)
    return response$.pipe(tap((response) => this.#take(holder, response)))
  }

  /**
   * Emits when this node has all that the holder had at its response. The holder gets no entries.
   *
   * With `introduces`, the holder counts this node as a holder from now on, and this node publishes its id.
   */
  compare$(holder: Holder, { introduces = false } = {}): Observable<Compared> {
    const { store, id } = this.context
    const request = introduces ? { root: store.root, id } : { root: store.root }
    // This reads the current value, because an earlier subscriber may have begun the next large pull.
    const noLargePull$ = this.#hasLargePull.pipe(first(() => !this.#hasLargePull.value, false))
    return this.#messages.request(holder.name, 'compare', request).pipe(
      tap((response) => {
        this.#take(holder, response)
        for (const other of response.holders ?? []) this.#welcome(other, 'hearsay')
      }),
      mergeMap((response) => {
        const published$ = introduces ? this.holders.publish$() : EMPTY
        const pulled$ = defer(() => this.#pullMissing$(holder, response))
        const compared: Compared = { hasFullCopy: response.forgottenMs !== undefined }
        return concat(published$, noLargePull$, pulled$).pipe(ignoreElements(), endWith(compared))
      }),
    )
  }

  #welcome(newcomer: Holder, source: NewcomerSource): void {
    const probe$ = defer(() => this.confirm$(newcomer, [], { timeoutMs: probeTimeoutMs }))
    this.holders.welcome(newcomer, source, probe$)
  }

  /** Takes a full copy if the holder has one and this node has none. Otherwise it pulls the buckets that differ. */
  #pullMissing$(holder: Holder, { hashes, forgottenMs }: Requests['compare']['response']): Observable<unknown> {
    const { store } = this.context
    if (forgottenMs === undefined || this.hasFullCopy) {
      return hashes === undefined ? EMPTY : this.#pull$(holder, store.bucketsDifferingFrom(hashes))
    }
    store.forgottenMs = Math.max(store.forgottenMs, forgottenMs)
    const noteFullCopy = (): void => {
      this.hasFullCopy = true
    }
    return this.#pull$(holder, buckets, this.#uncopied).pipe(tap({ complete: noteFullCopy }))
  }

  /**
   * Pulls groups of buckets in parallel, and the pages of each group one after the other. Subscribe at once.
   *
   * @param uncopied These buckets come even if their hashes are equal. The stream removes each one that has arrived.
   */
  #pull$(holder: Holder, wanted: readonly number[], uncopied = new Set<number>()): Observable<unknown> {
    const page$ = (remainder: Remainder) =>
      this.#messages
        .request(holder.name, 'pull', pageRequestOf(this.context.store, remainder, uncopied), patiently)
        .pipe(
          delayWhen(() => this.#nextTurn$),
          tap((response) => {
            this.#take(holder, response)
            for (const bucket of bucketsBefore(remainder, response.next)) uncopied.delete(bucket)
          }),
        )
    const pages$ = (group: readonly number[]) =>
      page$({ buckets: group, from: '' }).pipe(
        expand(({ next }) => (next === undefined ? EMPTY : page$(remainderAt(group, next)))),
      )
    const pulls$ = from(wanted).pipe(bufferCount(bucketsPerPull), mergeMap(pages$))
    if (wanted.length <= bucketsPerPull) return pulls$
    this.#hasLargePull.next(true)
    return pulls$.pipe(finalize(() => this.#hasLargePull.next(false)))
  }

  #response<R>(content: R): R & Responder {
    return { id: this.context.id, wallMs: Math.floor(this.context.space.clock().wallMs), ...content }
  }

  /** Takes the time and the entries of a response. */
  #take(holder: Holder, { id, wallMs, entries = [] }: Requests['confirm']['response']): void {
    checkId(holder, id)
    holder.clockOffsetMs = wallMs - this.context.space.clock().monotonicMs
    this.#merge(entries, holder.name)
  }

  /** Puts the entries of a peer into the store. Returns the entries of the store that have won over them. */
  #merge(entries: readonly Entry[], peer: PeerName): Entry[] {
    if (this.hasFullCopy) this.#reportOutdated(entries, peer)
    this.#reportClockAhead(entries, peer)
    const winners: Entry[] = []
    for (const entry of entries) {
      const current = this.context.store.put(entry)
      if (current.stamp !== entry.stamp || current.writerId !== entry.writerId) winners.push(current)
    }
    return winners
  }

  /** A full copy that lacks an old value has probably deleted it, and forgotten the deletion. */
  #reportOutdated(entries: readonly Entry[], peer: PeerName): void {
    const { store, space, name } = this.context
    const { wallMs } = space.clock()
    const isOld = (entry: Entry) => entry.stamp / 1000 <= store.forgottenMs && valueAt(entry, wallMs) !== undefined
    const returning = entries.filter((entry) => isOld(entry) && store.get(entry.key) === undefined)
    const key = returning[0]?.key
    if (key === undefined) return
    const message = `${peer} brings ${returning.length} old entries into the shared map "${name}", such as ${show(key)}; they may be deleted ones, because this node has forgotten deletions from that time`
    space.report({ kind: 'map-outdated', message, peer, key, count: returning.length })
  }

  #reportClockAhead(entries: readonly Entry[], peer: PeerName): void {
    const { space, name } = this.context
    const { wallMs } = space.clock()
    const aheadMs = ({ stamp }: Entry): number => stamp / 1000 - wallMs
    const ahead = entries.find((entry) => aheadMs(entry) > maxAheadMs && !this.#writersAhead.has(entry.writerId))
    if (ahead === undefined) return
    this.#writersAhead.add(ahead.writerId)
    const message =
      `${peer} brings ${show(ahead.key)} into the shared map "${name}" with a time ${Math.round(aheadMs(ahead) / 1000)} s in the future: ` +
      'such a write wins over later ones whose writers have not seen it; synchronize the clocks of all machines'
    space.report({ kind: 'clock-ahead', message, peer, key: ahead.key })
  }
}

/** A later process of the same name knows nothing of earlier requests. */
const checkId = (holder: Holder, id: number): void => {
  if (id !== holder.id) throw new Error(`${holder.name} has restarted`)
}
