import type * as t from 'io-ts'
import type { MapContext } from '../context.js'
import { burialOf, isSameWrite, type MapEntry } from '../table/entries.js'
import { hashIn, horizonAt } from '../table/entry-sums.js'
import { bucketOf } from '../table/entry-table.js'
import { mayBeOutdated } from '../table/outdated.js'
import { completeBuckets } from './pages.js'
import type { RemoteReplica } from './replica-set.js'
import type { seenCodec } from './requests.js'

/**
 * How often a routine comparison asks for marks while the hashes match. Pushes deliver almost all marks, and under
 * steady writes, listing them would more than double the size of every response.
 */
const askIntervalMs = 60_000

type Seen = t.TypeOf<typeof seenCodec>

interface CompareRequest {
  readonly marksSince?: number
}

interface CompareResponse {
  readonly wallMs: number
  readonly hashes?: Buffer
  readonly seen?: Seen
}

/** One page of a pull, along with the buckets and the first key that we asked for. */
export interface PulledPage {
  readonly group: readonly number[]
  readonly firstKey: string
  readonly entries?: readonly MapEntry[]
  readonly next?: string
}

/** Passes `WriterMarks` between replicas, as part of the pushes and comparisons that deliver the writes they cover. */
export class MarkExchange {
  /** The version of each replica's marks that we last adopted. */
  readonly #adopted = new WeakMap<RemoteReplica, number>()

  /** When we last got each replica's marks, on the monotonic clock. Removed if we've pulled from it without them. */
  readonly #askedMs = new WeakMap<RemoteReplica, number>()

  constructor(private readonly context: MapContext) {}

  /**
   * Returns the field to add to a push that leaves none of our writes unsent. It tells the receiver to use the newest
   * entry as a mark, which takes fewer bytes than spelling the mark out.
   */
  forLastPush(replica: RemoteReplica, entries: readonly MapEntry[]): { readonly to?: number } {
    const [writerId, stamp = -1] = this.context.stamps.publish() ?? []
    const newest = newestOf(entries)
    return newest !== undefined && newest.writerId === writerId && newest.stamp <= stamp ? { to: replica.id } : {}
  }

  /** Adopts a push's mark, unless it's meant for an earlier process, in which case we may lack the earlier pushes. */
  takeFromPush(entries: readonly MapEntry[], to: number | undefined): void {
    const newest = to === this.context.id ? newestOf(entries) : undefined
    if (newest !== undefined) this.context.table.marks.add([[newest.writerId, newest.stamp]])
  }

  /** Returns the field to add to a `compare` request. `isRoutine` means that nothing is waiting for the comparison. */
  forRequest(replica: RemoteReplica, isRoutine: boolean): CompareRequest {
    const { policy, namespace } = this.context
    const isDue = namespace.clock().monotonicMs >= (this.#askedMs.get(replica) ?? -Infinity) + askIntervalMs
    return policy.usesMarks && (isDue || !isRoutine) ? { marksSince: this.#adopted.get(replica) ?? 0 } : {}
  }

  /** Returns the field to add to a `compare` response. */
  forResponse(marksSince: number | undefined): { readonly seen?: Seen } {
    if (marksSince === undefined) return {}
    const { stamps, table } = this.context
    stamps.publish()
    const list = table.marks.listSince(marksSince)
    return list.marks.length === 0
      ? {}
      : { seen: { ...list, version: table.marks.version, purgedUntilMs: table.purgedUntilMs } }
  }

  /** Adopts the marks in a `compare` response. Call this once the pull that follows it has completed. */
  adopt(replica: RemoteReplica, { marksSince }: CompareRequest, response: CompareResponse): void {
    const { table, namespace } = this.context
    if (marksSince !== undefined) this.#askedMs.set(replica, namespace.clock().monotonicMs)
    else if (response.hashes !== undefined) this.#askedMs.delete(replica)
    // Do this even if we can't use the marks, because the responder's next push may carry one.
    table.marks.exempt(response.seen?.exemptUntilMs ?? 0)
    const seen = this.#usableIn(response)
    if (seen === undefined) return
    table.marks.add(seen.marks)
    table.adoptPurge(seen.purgedUntilMs, namespace.clock().wallMs)
    this.#adopted.set(replica, seen.version)
  }

  /**
   * Returns a function to call after merging each page of the pull that follows a `compare` response. It buries our
   * values that the responder has seen but no longer has, so that we don't serve them once we've caught up.
   */
  burierFor(response: CompareResponse): (page: PulledPage) => void {
    const { table, namespace } = this.context
    const { hashes } = response
    const seen = this.#usableIn(response)
    if (hashes === undefined || seen === undefined || seen.purgedUntilMs === 0) return () => undefined
    const stampsByWriter = new Map(seen.marks)
    return (page) => {
      const { wallMs } = namespace.clock()
      const exemptUntilMs = Math.max(seen.exemptUntilMs, table.marks.exemptUntilMs)
      const isCovered = ({ writerId, stamp, expiresAt = Infinity }: MapEntry): boolean =>
        stamp <= (stampsByWriter.get(writerId) ?? -1) && expiresAt > exemptUntilMs
      const isOutdated = (entry: MapEntry): boolean => mayBeOutdated(entry, seen.purgedUntilMs) && isCovered(entry)
      for (const entry of this.#missingFrom(page, hashes).filter(isOutdated)) table.put(burialOf(entry, wallMs))
    }
  }

  /** Returns our entries that would have been on this page if the responder had them. */
  #missingFrom({ group, firstKey, entries = [], next }: PulledPage, hashes: Buffer): MapEntry[] {
    const listed = new Map(entries.map((entry) => [entry.key, entry]))
    const listedBuckets = new Set(entries.map(({ key }) => bucketOf(key)))
    const unfinished = completeBuckets(group, next)
    return group.slice(0, unfinished + 1).flatMap((bucket, index) => {
      // A page leaves out matching buckets as well as empty ones, so only the hash can tell us that a bucket is empty.
      if (!listedBuckets.has(bucket) && hashIn(hashes, bucket) !== 0) return []
      const isOnPage = ({ key }: MapEntry): boolean =>
        (index > 0 || key >= firstKey) && (index < unfinished || key < (next ?? ''))
      const ours = this.context.table.entriesIn(bucket)
      return ours.filter((entry) => isOnPage(entry) && !isSameWrite(entry, listed.get(entry.key)))
    })
  }

  /** If the responder's clock is over an hour ahead, its hashes leave out values that are still live for us. */
  #usableIn({ wallMs, seen }: CompareResponse): Seen | undefined {
    return horizonAt(wallMs) <= this.context.namespace.clock().wallMs ? seen : undefined
  }
}

/** Returns the first entry with the highest stamp. */
const newestOf = (entries: readonly MapEntry[]): MapEntry | undefined =>
  entries.reduce<MapEntry | undefined>(
    (newest, entry) => (entry.stamp > (newest?.stamp ?? -1) ? entry : newest),
    undefined,
  )
