/**
 * Wires up a rate limit and ties it to the node's lifecycle. A hit goes from the `Limiter` through the `Router` to the
 * key's `Owner`, which counts it in its `Table`. `Replication` then sends the counter to a backup.
 */
import {
  concat,
  defer,
  EMPTY,
  find,
  mergeMap,
  type Observable,
  onErrorResumeNext,
  startWith,
  switchMap,
  takeUntil,
  tap,
  timer,
} from 'rxjs'
import { delayReadyIfStarting } from '../common/readiness.js'
import type { Gossip } from '../../gossip/index.js'
import { checkNode, checkOptions, checkValue, numberIn, stringLike } from '../../lib/arguments.js'
import { show } from '../../lib/show.js'
import { Cluster } from './cluster.js'
import type { Algorithm } from './counter.js'
import { Limiter, type Present } from './limiter.js'
import { Owner } from './owner.js'
import { Replication } from './replication.js'
import { Router } from './router.js'
import { Table } from './table.js'

/** Options for `createRateLimitStore` and `createThrottlerStorage`. */
export interface RateLimitOptions {
  /**
   * How long a request waits for its counter's owner, in milliseconds. On timeout, this node reports `rate-limit-local`
   * and counts locally, starting from the last count it saw, until the owner responds again. Allow 20 round trips,
   * because a connection closes after 10 idle seconds, reopening it takes about ten, and moving counters to a new owner
   * can take several connections. Default `1000`.
   */
  readonly timeoutMs?: number | undefined
  /**
   * How far a client may exceed the limit, as a fraction from 0 to 1. Allowing some excess means that typical requests
   * don't have to wait for another process. With N processes, each process may admit up to
   * `floor(limit * tolerance / N)` hits per key before the key's owner acknowledges them, and reports them within
   * 250 ms. Each process that starts during a window adds one such allowance. Default `0`.
   *
   * The remaining count in the response headers becomes an estimate. In NestJS, a blocked client can still use the
   * allowance of a process that hasn't heard about the block.
   */
  readonly tolerance?: number | undefined
}

/** Lifecycle methods common to both rate limit stores. */
export interface Closable extends AsyncDisposable {
  /**
   * Resolves once the store has discovered its peers. Rejects with a `LifecycleError` if the store is closed before the
   * node joins the cluster.
   */
  ready(): Promise<void>
  /** Hands the counters over to peers and closes the store. Later requests are only counted locally. Idempotent. */
  close(): Promise<void>
}

interface StoreKind<R> {
  /** The name of the public function, for error messages. */
  readonly factory: string
  readonly prefix: string
  readonly algorithm: Algorithm
  readonly present: Present<R>
}

/**
 * In clusters larger than this, a starting process doesn't prefetch its counters. `catchUp$` asks every member, and
 * connecting every pair of processes would make startup too expensive.
 */
const maxCatchUpMembers = 16
const catchUpTimeoutMs = 5000
const handoverPollMs = 20
/** How long a handover waits for unresponsive peers. If `timeoutMs` is longer, it's used instead. */
const minHandoverMs = 5000

export const openRateLimit = <R>(
  gossip: Gossip,
  name: string,
  options: RateLimitOptions,
  { factory, prefix, algorithm, present }: StoreKind<R>,
): { readonly limiter: Limiter<R>; readonly closable: Closable } => {
  checkNode(factory, gossip)
  checkValue('the name of a rate limit', name, stringLike('1 to 50 letters, digits, "_", "." or "-"', /^[\w.-]{1,50}$/))
  const rules = { timeoutMs: numberIn(1, 300_000), tolerance: numberIn(0, 1) }
  const { timeoutMs = 1000, tolerance = 0 } = checkOptions(factory, options, rules)

  const cluster = new Cluster(gossip, `${prefix}.${name}`, name, timeoutMs)
  const { node, messages, subscriptions } = cluster
  const table = new Table(cluster)
  const replication = new Replication(cluster, table)
  const owner = new Owner(cluster, table, replication, algorithm)
  const limiter = new Limiter(cluster, new Router(cluster, table, owner, replication), algorithm, present, tolerance)

  const started = concat(node.membersKnown$, catchUp$(cluster)).forEach(() => undefined)
  const handover$ = defer(() => handOver$(cluster, limiter, replication))
  delayReadyIfStarting(gossip, `the rate limit ${name}`, started)
  subscriptions.add(
    gossip.delayLeave(`the counter handover for rate limit ${show(name)}`, handover$, { isHandover: true }),
  )

  const close = async (): Promise<void> => {
    cluster.register({ isClosing: true })
    await handover$.forEach(() => undefined)
    subscriptions.unsubscribe()
    await messages.close()
  }
  return {
    limiter,
    closable: { ready: () => messages.ready().then(() => started), close, [Symbol.asyncDispose]: close },
  }
}

/** Prefetches the counters we're about to own, so requests don't have to wait for a transfer or handshake. */
const catchUp$ = (cluster: Cluster): Observable<unknown> =>
  defer(() => (cluster.members.length > maxCatchUpMembers ? EMPTY : cluster.members)).pipe(
    mergeMap(({ name }) =>
      onErrorResumeNext(cluster.messages.request(name, 'catchUp', null, { timeoutMs: catchUpTimeoutMs })),
    ),
  )

/** Completes once the remaining processes have all our hits and counters, or the handover times out. */
const handOver$ = (cluster: Cluster, limiter: Limiter<unknown>, replication: Replication): Observable<unknown> => {
  if (cluster.subscriptions.closed) return EMPTY
  // Stop admitting hits locally, since we may not get to report them.
  limiter.tolerance = 0
  const overdue$ = replication.acknowledged$.pipe(
    startWith(undefined),
    switchMap(() => cluster.timer$(Math.max(minHandoverMs, cluster.timeoutMs))),
    tap(() => cluster.warn('this process is shutting down before its peers have received all its hits')),
  )
  return timer(0, handoverPollMs, cluster.node.scheduler).pipe(
    tap(() => limiter.flush()),
    find(() => cluster.members.length === 0 || (!limiter.isBusy && replication.laggingPeers().length === 0)),
    takeUntil(overdue$),
  )
}
