import type { Observable } from 'rxjs'
import type { Gossip } from '../../../gossip/index.js'
import { show } from '../../../lib/show.js'
import {
  type LoadedRows,
  type Store,
  StoreClient,
  type StoreReply,
  type StoreWrite,
} from '../../storage/for-features.js'

/** The most rows or ids in one call of the store. */
export const pageSize = 500

/** A call of the store may take this share of `timeoutMs`. The rest is for further attempts, also on another process. */
const timeoutShare = 1 / 6
const minTimeoutMs = 1000
/** A reserve for the way of a batch to its owner and back. */
const answerTransitMs = 1000

const callTimeoutMsOf = (timeoutMs: number): number => Math.max(minTimeoutMs, Math.round(timeoutShare * timeoutMs))

/**
 * The longest time in which a reachable process answers a batch. The wait for a turn, the load and the save each have a
 * timeout. A caller without an answer by then treats the process as unreachable, even if gossip still lists it as
 * alive.
 */
export const answerWithinMsOf = (timeoutMs: number): number => 3 * callTimeoutMsOf(timeoutMs)

/** The rows of one type of entities. {@link StoreClient} describes the calls. */
export class Database {
  readonly client: StoreClient
  /** How long a call may take. */
  readonly timeoutMs: number

  constructor(
    gossip: Gossip,
    store: Store,
    private readonly type: string,
    commandTimeoutMs: number,
  ) {
    this.timeoutMs = callTimeoutMsOf(commandTimeoutMs)
    this.client = new StoreClient(gossip, store, {
      subject: `the entities ${show(type)}`,
      key: type,
      timeoutMs: this.timeoutMs,
    })
  }

  load$(ids: readonly string[], knownVersions?: ReadonlyMap<string, number>): Observable<StoreReply<LoadedRows>> {
    return this.client.load$(this.type, ids, knownVersions)
  }

  /**
   * A save that times out may still succeed, and its retry then doubles the load of a slow store. So it may take up to
   * twice as long as other calls, if its callers still get their answers within `answerWithinMsOf`.
   *
   * @param waitedMs How long ago its oldest request has arrived.
   */
  save$(writes: readonly StoreWrite[], waitedMs: number): Observable<StoreReply<ReadonlySet<string>>> {
    const { timeoutMs } = this
    const unusedMs = Math.floor(2 * timeoutMs - waitedMs - answerTransitMs)
    return this.client.save$(this.type, writes, timeoutMs + Math.max(0, Math.min(timeoutMs, unusedMs)))
  }

  list$(afterId: string): Observable<StoreReply<ReadonlySet<string>>> {
    return this.client.list$(this.type, afterId, pageSize)
  }
}
