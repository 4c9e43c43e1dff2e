import {
  BehaviorSubject,
  bufferCount,
  delayWhen,
  EMPTY,
  expand,
  finalize,
  first,
  from,
  map,
  mergeMap,
  type Observable,
  tap,
} from 'rxjs'
import { nextTurn$ } from '../../common/slices.js'
import type { MapContext } from '../context.js'
import { hashIn } from '../table/entry-sums.js'
import { buckets } from '../table/entry-table.js'
import type { FirstCopy } from './first-copy.js'
import { chooseHorizon, hashesAfter } from './horizons.js'
import type { MarkExchange, PulledPage } from './mark-exchange.js'
import { completeBuckets, pageFor, type WantedBucket } from './pages.js'
import { type ReplicaLink, transferOptions } from './replica-link.js'
import type { RemoteReplica } from './replica-set.js'
import type { MapRequests } from './requests.js'

/** With 1,024 buckets, copying the whole map takes up to 8 parallel pulls. */
const bucketsPerPull = 128

/** Implements both sides of `pull`, which transfers the buckets that a comparison has found to differ. */
export class Pulls {
  /**
   * Buckets that the full transfer hasn't copied yet. We resume from here after a pause or error, because a busy node
   * might never finish if it had to start over.
   */
  readonly #uncopied = new Set(buckets)
  /**
   * Whether a large pull is running. Other pulls wait for it and then request only the buckets that still differ, so we
   * don't download the same entries from every replica.
   */
  readonly #hasLargePull = new BehaviorSubject(false)
  /** Spreads the processing of parallel pulls across event loop turns, since their messages arrive together. */
  readonly #nextTurn$: Observable<unknown>
  /** Emits once no large pull is running. Checks the current value, since an earlier subscriber may start another. */
  readonly noLargePull$ = this.#hasLargePull.pipe(first(() => !this.#hasLargePull.value, false))

  constructor(
    private readonly context: MapContext,
    private readonly link: ReplicaLink,
    private readonly firstCopy: FirstCopy,
    private readonly marks: MarkExchange,
  ) {
    const { namespace, table } = context
    this.#nextTurn$ = nextTurn$(1, namespace.scheduler)
    link.messages.answer('pull', (request) =>
      this.#nextTurn$.pipe(map(() => link.response(pageFor(table, hashesAfter(context, request.horizonMs), request)))),
    )
  }

  /** Pulls all buckets if the remote replica has a full copy and we don't. Otherwise, pulls just those that differ. */
  missing$(
    replica: RemoteReplica,
    response: MapRequests['compare']['response'],
    horizonMs: number,
  ): Observable<unknown> {
    const { hashes, purgedUntilMs } = response
    const bury = this.marks.burierFor(response)
    const { table } = this.context
    const differing = hashes === undefined ? [] : differingBuckets(hashesAfter(this.context, horizonMs).buckets, hashes)
    if (purgedUntilMs === undefined || this.firstCopy.isComplete) return this.#pull$(replica, differing, bury)
    table.inheritPurge(purgedUntilMs)
    const noteFullCopy = (): void => this.firstCopy.complete()
    // If a bucket's hash matches, all we can be missing from it is old tombstones. Those aren't worth pulling in
    // parallel, so use fewer, larger groups when almost all buckets match.
    const groupSize = Math.max(bucketsPerPull, Math.ceil(buckets.length / Math.max(1, differing.length)))
    return this.#pull$(replica, buckets, bury, groupSize, this.#uncopied).pipe(tap({ complete: noteFullCopy }))
  }

  /**
   * Pulls groups of buckets in parallel, paging through each group sequentially. The caller must subscribe immediately,
   * because a large pull blocks other pulls from the moment this is called.
   *
   * @param uncopied Buckets to pull even if their hashes match, since hashes don't cover old tombstones. Each bucket is
   * removed from the set once it arrives.
   */
  #pull$(
    replica: RemoteReplica,
    wanted: readonly number[],
    afterPage: (page: PulledPage) => void,
    groupSize = bucketsPerPull,
    uncopied = new Set<number>(),
  ): Observable<unknown> {
    const page$ = (group: readonly number[], firstKey: string) => {
      // Send fresh hashes with every request, so the responder can skip buckets that have caught up in the meantime.
      const horizonMs = chooseHorizon(this.context, replica)
      const own = hashesAfter(this.context, horizonMs).buckets
      const hashes = group.map((bucket): WantedBucket => [bucket, uncopied.has(bucket) ? null : hashIn(own, bucket)])
      const request = { wanted: hashes, from: firstKey, horizonMs }
      return this.link.messages.request(replica.name, 'pull', request, transferOptions).pipe(
        delayWhen(() => this.#nextTurn$),
        this.link.taking(replica),
        tap((response) => {
          afterPage({ ...response, group, firstKey })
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
}

const differingBuckets = (own: Buffer, other: Buffer): number[] =>
  buckets.filter((bucket) => hashIn(own, bucket) !== hashIn(other, bucket))
