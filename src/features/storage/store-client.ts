import { catchError, defer, map, merge, type Observable, of, onErrorResumeNext, retry, take, tap } from 'rxjs'
import { RateLimiter } from '../../lib/pure/pacing.js'
import type { Diagnostic, Gossip, Namespace, PeerName } from '../../gossip/index.js'
import { reasonOf } from '../../lib/show.js'
import { withBackoff } from '../common/waits.js'
import { GuardedStore, type LoadedRows } from './guarded-store.js'
import { IdentityCheck, type IdentityVerdict, ifAccepted$ } from './identity.js'
import { RowRefusedError, type Store } from './store.js'
import { versionAfter } from './versions.js'

export type StoreReply<T> = { readonly kind: 'value'; readonly value: T } | FailedCall

export interface FailedCall {
  readonly kind: 'store-failed'
  readonly reason: string
  /** Whether the database refuses the contents of one of its rows, so that the same save would fail again. */
  readonly isPermanent: boolean
}

/** A call has failed or met a conflict. The caller should load its rows again, and need not report anything. */
export class RetryableError extends Error {}

export const valueOf = <T>(reply: StoreReply<T>): T => {
  if (reply.kind === 'store-failed') throw new RetryableError(reply.reason)
  return reply.value
}

type Operation = 'setUp' | 'load' | 'save' | 'list' | 'unsubscribe'

const reportIntervalMs = 60_000
const identityBackoff = { firstMs: 100, maxMs: 1000 }

/** All features of a node share one check of each store. */
const identityChecks = new WeakMap<Gossip, WeakMap<Store, IdentityCheck>>()

/**
 * How a feature calls a store. Each call is cold, emits one reply within the timeout by the node's scheduler, and never errors. A failure
 * is also reported. No call reaches a store that belongs to another cluster.
 *
 * A caller must allow for two things:
 * - A loaded row may not be durable yet. Only a successful save proves that the row survives a failover.
 * - A conflict does not prove that nothing was written, because a database client may resend a save. Only a later load shows the outcome.
 */
export class StoreClient {
  /** How long a call may take. */
  readonly timeoutMs = 5000
  /** Emits once whether this node may use the store. While the store fails, it reports that and retries. */
  readonly identity$: Observable<IdentityVerdict>
  readonly #node: Namespace
  readonly #store: GuardedStore
  readonly #identity: IdentityCheck
  readonly #reports = new RateLimiter({ intervalMs: reportIntervalMs })

  /** @param subject Names the feature in diagnostics, such as `the shared map "flags"`. */
  constructor(
    gossip: Gossip,
    store: Store,
    private readonly subject: string,
  ) {
    this.#node = gossip.namespace('storage')
    const { scheduler } = this.#node
    const teardownFailed = (thrown: unknown) => this.#fail('unsubscribe', thrown)
    this.#store = new GuardedStore(store, { scheduler, timeoutMs: this.timeoutMs, teardownFailed })

    const checks = identityChecks.get(gossip) ?? new WeakMap<Store, IdentityCheck>()
    // A node that has stopped can report no failure.
    if (!checks.has(store)) onErrorResumeNext(gossip.status$, this.#store.release$()).subscribe()
    this.#identity = checks.get(store) ?? new IdentityCheck(gossip, this.#store, store)
    identityChecks.set(gossip, checks.set(store, this.#identity))

    // Any call may bring the verdict during the backoff. The feature must compare it with its peers before that call goes on.
    const attempts$ = this.#identity.verdict$.pipe(
      tap({ error: (error: unknown) => this.#fail('setUp', error) }),
      retry(withBackoff(identityBackoff, this.#node)),
    )
    this.identity$ = merge(this.#identity.settled$, attempts$).pipe(take(1))
  }

  /** The id that the feature publishes, so that its peers can compare their stores. `undefined` until the store has accepted the node. */
  get storeId(): string | undefined {
    const { verdict } = this.#identity
    return verdict?.kind === 'accepted' ? verdict.storeId : undefined
  }

  /** The `version` for a write that expects this one. */
  nextVersion(expectedVersion: number): number {
    return versionAfter(expectedVersion, this.#node)
  }

  load$(...args: Parameters<GuardedStore['load$']>): Observable<StoreReply<LoadedRows>> {
    return this.#reply$('load', this.#store.load$(...args))
  }

  /** Emits the ids of the rows that are committed. */
  save$(...args: Parameters<GuardedStore['save$']>): Observable<StoreReply<ReadonlySet<string>>> {
    return this.#reply$('save', this.#store.save$(...args))
  }

  list$(type: string): Observable<StoreReply<ReadonlySet<string>>> {
    return this.#reply$('list', this.#store.list$(type))
  }

  /** The diagnostic about a peer that publishes another `storeId` for the same feature. */
  otherStoreReport(peer: PeerName): Omit<Diagnostic, 'severity'> {
    const message = `${this.subject}: ${peer} uses another store than this node, so they exchange no work; give all processes of a cluster the same database and schema, or give these two different cluster names`
    return { kind: 'store-mismatch', peer, message }
  }

  #reply$<T>(operation: Operation, call$: Observable<T>): Observable<StoreReply<T>> {
    const onceAccepted$ = () => this.#store.inTime$(ifAccepted$(this.#identity.verdict$, call$))
    return defer(() => (this.storeId === undefined ? onceAccepted$() : call$)).pipe(
      map((value): StoreReply<T> => ({ kind: 'value', value })),
      catchError((error: unknown) => of(this.#fail(operation, error))),
    )
  }

  #fail(operation: Operation, error: unknown): FailedCall {
    const isPermanent = error instanceof RowRefusedError
    const reason = `"${operation}" of the store has failed: ${reasonOf(isPermanent ? error.cause : error)}`
    if (this.#reports.tryAcquire(operation, this.#node.scheduler.now()))
      this.#node.report({ kind: 'store-failed', message: `${this.subject}: ${reason}` })
    return { kind: 'store-failed', reason, isPermanent }
  }
}
