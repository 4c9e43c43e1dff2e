import {
  EMPTY,
  exhaustMap,
  filter,
  interval,
  map,
  merge,
  type Observable,
  pairwise,
  share,
  startWith,
  Subject,
  takeWhile,
  tap,
} from 'rxjs'
import type { MapContext } from '../context.js'
import { type MapEntry, takeSlice } from '../table/entries.js'
import type { EntryExchange } from './entry-exchange.js'
import type { MapReplicaSet, RemoteReplica } from './replica-set.js'

/** How often a replica that's behind may be sent a slice of renewals. */
const checkIntervalMs = 250
/**
 * Renewals only skip the backlog once the value that they replace has this little time left. A 10-second TTL that's
 * renewed every 3 seconds has 7 left, so a brief backlog costs no extra traffic.
 */
const urgentMs = 6000

/** One of our writes that replaces a value with a TTL. It may also delete the value, or make it permanent. */
interface Renewal {
  readonly key: string
  /** The write's sequence number. */
  readonly write: number
  /** When the oldest value that a replica may still be showing expires, on the steady clock. */
  readonly dueMs: number
  /** The replicas that have received this write ahead of their backlog. */
  sentTo?: Set<RemoteReplica>
}

/** How far the regular pushes have got. */
interface Progress {
  /** The sequence number of the last write. */
  readonly count: number
  ackedBy(replica: RemoteReplica): number
  /** Whether the replica is fetching, or needs more than the push that's in flight. */
  hasBacklog(replica: RemoteReplica): boolean
}

/**
 * Sends copies of urgent renewals ahead of a backlog, so that their values don't expire while they wait. The copies
 * carry no mark and their acks don't count, so the regular pushes still deliver every write in order.
 */
export class Renewals {
  /** Each key's latest renewal, until every live replica has it. */
  readonly #pending = new Map<string, Renewal>()
  readonly #added = new Subject<void>()
  /** The urgent renewals, soonest first. Each check sorts them at most once, for all replicas. */
  #urgent: readonly Renewal[] | undefined

  constructor(
    private readonly context: MapContext,
    private readonly replicaSet: MapReplicaSet,
    private readonly exchange: EntryExchange,
    private readonly progress: Progress,
  ) {}

  add(key: string, write: number, dueMs: number): void {
    if (this.replicaSet.live.size === 0) return
    this.#pending.set(key, { key, write, dueMs: Math.min(dueMs, this.#pending.get(key)?.dueMs ?? Infinity) })
    this.#added.next()
  }

  /** Sends renewals until unsubscribed. */
  send$(): Observable<unknown> {
    const { progress, replicaSet, context } = this
    const checks$ = interval(checkIntervalMs, context.namespace.scheduler).pipe(
      tap(() => {
        this.#urgent = undefined
        this.#forgetDelivered()
      }),
      map(() => this.#pending.size),
      takeWhile((size) => size > 0),
      startWith('now'),
      map(() => progress.count),
      pairwise(),
      map(([earlierCount]) => earlierCount),
    )
    /** Emits the number of writes that are at least one interval old. */
    const oldWrites$ = this.#added.pipe(
      exhaustMap(() => checks$),
      share(),
    )
    const sends$ = replicaSet.each$((replica) =>
      oldWrites$.pipe(
        filter((count) => progress.ackedBy(replica) < count && progress.hasBacklog(replica)),
        exhaustMap(() => this.#sendSlice$(replica)),
      ),
    )
    return merge(oldWrites$, sends$)
  }

  #sendSlice$(replica: RemoteReplica): Observable<unknown> {
    const { table, clockSteps } = this.context
    const limitMs = clockSteps.steadyClock().wallMs + urgentMs
    this.#urgent ??= [...this.#pending.values()]
      .filter(({ dueMs }) => dueMs <= limitMs)
      .sort((a, b) => a.dueMs - b.dueMs)
    const lacking = this.#urgent.values().filter((renewal) => this.#lacks(replica, renewal))
    const taken: Renewal[] = []
    function* entries(): Generator<MapEntry> {
      for (const renewal of lacking) {
        const entry = table.get(renewal.key)
        taken.push(renewal)
        if (entry !== undefined) yield entry
      }
    }
    const slice = takeSlice(entries())
    if (slice.length === 0) return EMPTY
    const noteSent = (): void => {
      for (const renewal of taken) {
        renewal.sentTo ??= new Set()
        renewal.sentTo.add(replica)
      }
    }
    return this.exchange.push$(replica, slice).pipe(tap(noteSent))
  }

  #lacks(replica: RemoteReplica, { write, sentTo }: Renewal): boolean {
    return this.progress.ackedBy(replica) < write && sentTo?.has(replica) !== true
  }

  #forgetDelivered(): void {
    const replicas = [...this.replicaSet.live.values()]
    for (const renewal of this.#pending.values())
      if (!replicas.some((replica) => this.#lacks(replica, renewal))) this.#pending.delete(renewal.key)
  }
}
