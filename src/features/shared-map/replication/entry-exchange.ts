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
  type MonoTypeOperatorFunction,
  type Observable,
  pipe,
  Subject,
  takeUntil,
  tap,
  timeInterval,
  timer,
} from 'rxjs'
import type { PeerName } from '../../../gossip/index.js'
import { BoundedMap } from '../../../lib/pure/bounded-map.js'
import { show } from '../../../lib/show.js'
import { clockToleranceMs } from '../../common/cluster-clock.js'
import { nextTurn$ } from '../../common/slices.js'
import { createFeatureMessages, type RequestOptions, type TypedMessages } from '../../messages/for-features.js'
import { handoverSaveMs } from '../persistence/durable-storage.js'
import { afterWait, entriesCodecOf, type MapEntry, takeSlice, valueAt } from '../table/entries.js'
import type { RemoteReplica, MapReplicaSet, JoinerSource } from './replica-set.js'
import { completeBuckets, pageFor, type WantedBucket } from './pages.js'
import type { Pauses } from './pauses.js'
import { type MapRequests, requestSchemaOf, type Responder } from './requests.js'
import { type Hashes, hashIn, horizonAt, limitedHorizon } from '../table/entry-sums.js'
import { buckets } from '../table/entry-table.js'
import type { MapStoreContext } from '../persistence/store-sync.js'

/** With 1,024 buckets, a full copy has up to 8 pulls in flight. */
const bucketsPerPull = 128
/** A joiner needs a probe of its own, because the failure detector does not cover a peer that gossip has never shown. */
const probeTimeoutMs = 2000
/**
 * The timeout for requests that carry entries is long, because retrying a slow transfer would only add load to a busy link. Such a
 * request fails much earlier if its peer has gone or stops acknowledging.
 */
const transferOptions: RequestOptions = { timeoutMs: 300_000 }
/** A start that is short of CPU exceeds the default timeout, and retries would add to its load. */
const compareTimeoutMs = 30_000
/** A stamp that is further ahead of the wall clock is reported. */
const maxAheadMs = 60_000
const maxReportedWriters = 1000

export interface Comparison {
  /** Whether the remote replica has a full copy and has caught up. It reports that only if the comparison registers this node. */
  readonly isCurrent: boolean
  readonly hasStore: boolean
  readonly hasDiffered: boolean
}

/**
 * The client and the server of the RPCs between replicas. Each stream makes one attempt, and errors if a request fails or the remote
 * replica has restarted. `MapReplicaSet` retries it.
 */
export class EntryExchange {
  /**
   * Whether this replica has completed a full state transfer, or has founded the map. Only a full transfer brings the old tombstones
   * that the hashes no longer cover.
   */
  hasFullCopy = false
  /**
   * The buckets that the full transfer still lacks. After a pause or an error it resumes with these, because a busy node might never
   * finish if it started over.
   */
  readonly #uncopied = new Set(buckets)
  readonly #messages: TypedMessages<MapRequests>
  /** Other pulls wait for a large one, so that most entries are transferred only once. */
  readonly #hasLargePull = new BehaviorSubject(false)
  /** Spreads the work on parallel pulls over several turns of the event loop, because their messages arrive together. */
  readonly #nextTurn$: Observable<unknown>
  /** The writers whose clocks this node has reported. */
  readonly #writersAhead = new BoundedMap<number, true>(maxReportedWriters)
  readonly #differingReplicas = new Subject<RemoteReplica>()
  /** Emits a replica that has compared with this one, and has other entries. */
  readonly differingReplicas$ = this.#differingReplicas.asObservable()

  constructor(
    private readonly context: MapStoreContext,
    private readonly replicaSet: MapReplicaSet,
    private readonly pauses: Pauses,
  ) {
    const { gossip, name, namespace, id: ownId, table } = context
    const schema = requestSchemaOf(entriesCodecOf(() => namespace.clock().wallMs))
    this.#messages = createFeatureMessages(gossip, { namespace: `map:${name}`, schema })
    this.#nextTurn$ = nextTurn$(1, namespace.scheduler)
    this.#messages.answer('pull', (request) =>
      this.#nextTurn$.pipe(map(() => this.#response(pageFor(table, this.#hashesAfter(request.horizonMs), request)))),
    )
    this.#messages.answer('confirm', ({ entries, storeId }, { peer }) => {
      this.#checkStore(peer, storeId)
      const winners = this.#merge(entries, peer)
      return this.#response({ entries: takeSlice(winners.values()) })
    })
    this.#messages.answer('push', ({ entries, storeId }, { peer }) => {
      this.#checkStore(peer, storeId)
      this.#merge(entries, peer)
      return ownId
    })
    this.#messages.answer('fetch', (id, { peer }) =>
      this.#fetchFrom$({ name: peer, id }).pipe(ignoreElements(), endWith(ownId)),
    )
  }

  /** Call this after the initial load, when the node knows the members. Until then, joiners retry their comparisons. */
  answerComparisons(isCurrent: () => boolean): void {
    const { table, storeGuard, storeSync } = this.context
    this.#messages.answer('compare', ({ root, horizonMs, id, storeId }, { peer }) => {
      if (!storeGuard.matches(storeId)) return this.#response({})
      const own = this.#hashesAfter(horizonMs)
      const summary = {
        ...(root !== own.root && { hashes: own.buckets }),
        ...(storeSync?.isLoaded === true && { hasStoredEntries: true }),
      }
      if (id === undefined) {
        const replica = this.replicaSet.live.get(peer)
        if (replica !== undefined && root !== own.root) this.#differingReplicas.next(replica)
        return this.#response(summary)
      }
      const known = isCurrent()
        ? { replicas: this.replicaSet.joiners }
        : { replicas: this.replicaSet.directlyKnown, isCatchingUp: true }
      const fullCopy = this.hasFullCopy && { purgedUntilMs: table.purgedUntilMs }
      this.#addJoiner({ name: peer, id }, 'direct')
      return this.#response({ ...summary, ...known, ...fullCopy })
    })
  }

  close(): Promise<void> {
    return this.#messages.close()
  }

  /** Emits when the remote replica has these entries or newer ones. */
  push$(replica: RemoteReplica, entries: readonly MapEntry[]): Observable<unknown> {
    return this.#messages
      .request(replica.name, 'push', this.#withStoreId({ entries }), transferOptions)
      .pipe(tap((id) => checkId(replica, id)))
  }

  /** Emits when the remote replica has pulled from this node all the entries that it lacked. */
  fetch$(replica: RemoteReplica): Observable<unknown> {
    return this.#messages
      .request(replica.name, 'fetch', this.context.id, transferOptions)
      .pipe(tap((id) => checkId(replica, id)))
  }

  /** Like `push$`, but this node also receives the newer entries of these keys, and the time of the remote replica. */
  confirm$(replica: RemoteReplica, entries: readonly MapEntry[], options = transferOptions): Observable<unknown> {
    const response$ = this.#messages.request(replica.name, 'confirm', this.#withStoreId({ entries }), options)
    return response$.pipe(this.#taking(replica))
  }

  /**
   * Pulls the entries in which the hashes differ, and emits when this node has all that the remote replica had at its response.
   *
   * With `registers`, the remote replica adds this node to its replica set, and this node publishes its registration.
   */
  compare$(replica: RemoteReplica, { registers = false } = {}): Observable<Comparison> {
    const { id, storeSync } = this.context
    const horizonMs = this.#horizonWith(replica)
    const { root } = this.#hashesAfter(horizonMs)
    const request = registers ? this.#withStoreId({ root, horizonMs, id }) : { root, horizonMs }
    // This reads the current value, because an earlier subscriber may have begun the next large pull.
    const noLargePull$ = this.#hasLargePull.pipe(first(() => !this.#hasLargePull.value, false))
    return this.#messages.request(replica.name, 'compare', request, { timeoutMs: compareTimeoutMs }).pipe(
      this.#taking(replica),
      tap((response) => {
        for (const other of response.replicas ?? []) this.#addJoiner(other, 'indirect')
      }),
      mergeMap((response) => {
        const registered$ = registers ? this.replicaSet.register$() : EMPTY
        const pulled$ = defer(() => this.#pullMissing$(replica, response, horizonMs))
        const comparison: Comparison = {
          isCurrent: response.purgedUntilMs !== undefined && response.isCatchingUp !== true,
          hasStore: response.storeId !== undefined,
          hasDiffered: response.hashes !== undefined,
        }
        const complete = (): void => {
          if (response.hasStoredEntries === true) storeSync?.markLoaded()
        }
        return concat(registered$, noLargePull$, pulled$).pipe(ignoreElements(), tap({ complete }), endWith(comparison))
      }),
    )
  }

  /** The horizon of the later of the two clocks. Neither replica has purged an entry that expires after it. */
  #horizonWith({ clockOffsetMs = -Infinity }: RemoteReplica): number {
    const { wallMs, monotonicMs } = this.context.namespace.clock()
    return horizonAt(Math.max(wallMs, monotonicMs + clockOffsetMs))
  }

  #hashesAfter(horizonMs: number | undefined): Hashes {
    const { table, namespace } = this.context
    const { wallMs } = namespace.clock()
    return table.sums.hashesAfter(limitedHorizon(horizonMs ?? horizonAt(wallMs), wallMs))
  }

  /** A replica without a store cannot save what it hands over, as in the deploy that adds the store. So this node does it. */
  #fetchFrom$(replica: RemoteReplica): Observable<unknown> {
    const { storeSync, namespace } = this.context
    const saved$ = storeSync?.saveAll$().pipe(takeUntil(timer(handoverSaveMs, namespace.scheduler))) ?? EMPTY
    return this.compare$(replica).pipe(mergeMap(({ hasStore }) => (hasStore ? EMPTY : saved$)))
  }

  #addJoiner(joiner: RemoteReplica, source: JoinerSource): void {
    const probe$ = defer(() => this.confirm$(joiner, [], { timeoutMs: probeTimeoutMs }))
    this.replicaSet.addJoiner(joiner, source, probe$)
  }

  /** Pulls all buckets if only the remote replica has a full copy. Otherwise it pulls the buckets that differ. */
  #pullMissing$(
    replica: RemoteReplica,
    { hashes, purgedUntilMs }: MapRequests['compare']['response'],
    horizonMs: number,
  ): Observable<unknown> {
    const { table } = this.context
    const differing = hashes === undefined ? [] : differingBuckets(this.#hashesAfter(horizonMs).buckets, hashes)
    if (purgedUntilMs === undefined || this.hasFullCopy) return this.#pull$(replica, differing)
    table.purgedUntilMs = Math.max(table.purgedUntilMs, purgedUntilMs)
    const noteFullCopy = (): void => {
      this.hasFullCopy = true
    }
    // The other buckets bring only old tombstones, so they need no pulls of their own.
    const groupSize = Math.max(bucketsPerPull, Math.ceil(buckets.length / Math.max(1, differing.length)))
    return this.#pull$(replica, buckets, groupSize, this.#uncopied).pipe(tap({ complete: noteFullCopy }))
  }

  /**
   * Pulls groups of buckets in parallel, and the pages of each group one after the other. Subscribe at once.
   *
   * @param uncopied These buckets come even if their hashes are equal, because the hashes do not cover old tombstones.
   *   The stream removes each one that has arrived.
   */
  #pull$(
    replica: RemoteReplica,
    wanted: readonly number[],
    groupSize = bucketsPerPull,
    uncopied = new Set<number>(),
  ): Observable<unknown> {
    const page$ = (group: readonly number[], firstKey: string) => {
      // Each request carries the current hashes, so the responder skips a bucket whose missing write has arrived meanwhile.
      const horizonMs = this.#horizonWith(replica)
      const own = this.#hashesAfter(horizonMs).buckets
      const hashes = group.map((bucket): WantedBucket => [bucket, uncopied.has(bucket) ? null : hashIn(own, bucket)])
      const request = { wanted: hashes, from: firstKey, horizonMs }
      return this.#messages.request(replica.name, 'pull', request, transferOptions).pipe(
        delayWhen(() => this.#nextTurn$),
        this.#taking(replica),
        tap((response) => {
          for (const bucket of group.slice(0, completeBuckets(group, response.next))) uncopied.delete(bucket)
        }),
      )
    }
    const pages$ = (group: readonly number[]) =>
      page$(group, '').pipe(
        expand(({ next }) => (next === undefined ? EMPTY : page$(group.slice(completeBuckets(group, next)), next))),
      )
    const pulls$ = from(wanted).pipe(bufferCount(groupSize), mergeMap(pages$))
    if (wanted.length <= bucketsPerPull) return pulls$
    this.#hasLargePull.next(true)
    return pulls$.pipe(finalize(() => this.#hasLargePull.next(false)))
  }

  #withStoreId<M extends object>(message: M): M & Pick<Responder, 'storeId'> {
    const { storeId } = this.context.storeGuard
    return storeId === undefined ? message : { ...message, storeId }
  }

  #checkStore(peer: PeerName, storeId: string | undefined): void {
    const { storeGuard } = this.context
    storeGuard.observe(peer, storeId)
    if (!storeGuard.matches(storeId)) throw new Error(`${peer} uses another store`)
  }

  #response<R>(content: R): R & Responder {
    const { id, namespace } = this.context
    return this.#withStoreId({ id, wallMs: Math.floor(namespace.clock().wallMs), ...content })
  }

  /** Records the clock of the responder, and merges its entries. */
  #taking<R extends MapRequests['confirm']['response']>(replica: RemoteReplica): MonoTypeOperatorFunction<R> {
    const { clock, scheduler } = this.context.namespace
    return pipe(
      timeInterval(scheduler),
      map(({ value: response, interval: roundTripMs }) => {
        checkId(replica, response.id)
        this.#checkStore(replica.name, response.storeId)
        const { wallMs, monotonicMs } = clock()
        // The time in a slow response is old, and must not look like a wrong clock.
        const behindMs = wallMs - response.wallMs
        const isOnlyOld = behindMs > clockToleranceMs && behindMs <= roundTripMs + clockToleranceMs
        replica.clockOffsetMs = (isOnlyOld ? wallMs : response.wallMs) - monotonicMs
        this.#merge(response.entries ?? [], replica.name, roundTripMs)
        return response
      }),
    )
  }

  /**
   * Merges the entries of a peer into the table. Returns the local entries that have won over them.
   *
   * @param roundTripMs A response cannot have waited for longer than this.
   */
  #merge(received: readonly MapEntry[], peer: PeerName, roundTripMs = Infinity): MapEntry[] {
    const maxWaitMs = Math.min(this.pauses.maxWaitMs(peer), Math.floor(roundTripMs))
    const entries = maxWaitMs === 0 ? received : received.map((entry) => afterWait(entry, maxWaitMs))
    if (this.hasFullCopy) this.#reportOutdated(entries, peer)
    this.#reportClockAhead(entries, peer)
    const winners: MapEntry[] = []
    for (const entry of entries) {
      const current = this.context.table.put(entry)
      if (current.stamp !== entry.stamp || current.writerId !== entry.writerId) winners.push(current)
    }
    return winners
  }

  /** Warns of resurrected values: if a full copy lacks an old value, it has probably deleted it and purged the tombstone. */
  #reportOutdated(entries: readonly MapEntry[], peer: PeerName): void {
    const { table, namespace, name } = this.context
    const { wallMs } = namespace.clock()
    const isOld = (entry: MapEntry) => entry.stamp / 1000 <= table.purgedUntilMs && valueAt(entry, wallMs) !== undefined
    const returning = entries.filter((entry) => isOld(entry) && table.get(entry.key) === undefined)
    const key = returning[0]?.key
    if (key === undefined) return
    const message = `${peer} brings ${returning.length} old entries into the shared map "${name}", such as ${show(key)}; they may be deleted ones, because this node has forgotten deletions from that time`
    namespace.report({ kind: 'map-outdated', message, peer, key, count: returning.length })
  }

  #reportClockAhead(entries: readonly MapEntry[], peer: PeerName): void {
    const { namespace, name } = this.context
    const { wallMs } = namespace.clock()
    const aheadMs = ({ stamp }: MapEntry): number => stamp / 1000 - wallMs
    const ahead = entries.find((entry) => aheadMs(entry) > maxAheadMs && !this.#writersAhead.has(entry.writerId))
    if (ahead === undefined) return
    this.#writersAhead.set(ahead.writerId, true)
    const message =
      `${peer} brings ${show(ahead.key)} into the shared map "${name}" with a time ${Math.round(aheadMs(ahead) / 1000)} s in the future: ` +
      'such a write wins over later ones whose writers have not seen it; synchronize the clocks of all machines'
    namespace.report({ kind: 'clock-skew', message, peer, key: ahead.key })
  }
}

const differingBuckets = (own: Buffer, other: Buffer): number[] =>
  buckets.filter((bucket) => hashIn(own, bucket) !== hashIn(other, bucket))

/** Rejects the response of a restarted process, which has lost the effects of the earlier requests. */
const checkId = (replica: RemoteReplica, id: number): void => {
  if (id !== replica.id) throw new Error(`${replica.name} has restarted`)
}
