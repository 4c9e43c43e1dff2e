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
  /** Whether the database rejected a row's contents, so retrying won't help. */
  readonly isPermanent: boolean
}

/** A store call failed or hit a conflict. The caller should reload its rows, and doesn't need to report the error. */
export class RetryableError extends Error {}

export const valueOf = <T>(reply: StoreReply<T>): T => {
  if (reply.kind === 'store-failed') throw new RetryableError(reply.reason)
  return reply.value
}

type Operation = 'setUp' | 'load' | 'save' | 'list' | 'unsubscribe'

const reportIntervalMs = 60_000
const identityBackoff = { firstMs: 100, maxMs: 1000 }

/** The identity checks, by node and then by store. All features on a node share the same check for a given store. */
const identityChecks = new WeakMap<Gossip, WeakMap<Store, IdentityCheck>>()

/**
 * A feature's client for a store. Each call is cold, emits one reply within the timeout (on the node's scheduler), and
 * never errors. Failures are also reported as diagnostics. Calls are blocked if the store belongs to another cluster.
 *
 * Callers must handle two cases:
 * - A loaded row may not be durable yet. Only a successful save proves that it will survive a failover.
 * - A save that reports a conflict may still have been written, because drivers can resend it. Reload to find out.
 */
export class StoreClient {
  /** How long a call may take. */
  readonly timeoutMs = 5000
  /** Emits a single verdict on whether we may use the store. Store failures are reported and retried. */
  readonly identity$: Observable<IdentityVerdict>
  readonly #node: Namespace
  readonly #store: GuardedStore
  readonly #identity: IdentityCheck
  readonly #reports = new RateLimiter({ intervalMs: reportIntervalMs })

  /** @param subject Names the feature in diagnostics, such as `shared map "flags"`. */
  constructor(
    gossip: Gossip,
    store: Store,
    private readonly subject: string,
  ) {
    this.#node = gossip.namespace('storage')
    const { scheduler } = this.#node
    const teardownFailed = (thrown: unknown) => this.#fail('unsubscribe', thrown)
    this.#store = new GuardedStore(store, { scheduler, timeoutMs: this.timeoutMs, teardownFailed })

    const checks = identityChecks.getOrInsertComputed(gossip, () => new WeakMap())
    // Release the store when the node stops. Ignore errors, since it's too late to report them.
    if (!checks.has(store)) onErrorResumeNext(gossip.status$, this.#store.release$()).subscribe()
    this.#identity = checks.getOrInsertComputed(store, () => new IdentityCheck(gossip, this.#store, store))

    // Another store call may get the verdict while we're backing off. Emit that verdict right away, so the feature can
    // compare store ids with its peers before the other call continues.
    const attempts$ = this.#identity.verdict$.pipe(
      tap({ error: (error: unknown) => this.#fail('setUp', error) }),
      retry(withBackoff(identityBackoff, this.#node)),
    )
    this.identity$ = merge(this.#identity.settled$, attempts$).pipe(take(1))
  }

  /**
   * The store's id. The feature publishes it so that peers can check that they use the same store. `undefined` until
   * the identity check has passed.
   */
  get storeId(): string | undefined {
    const { verdict } = this.#identity
    return verdict?.kind === 'accepted' ? verdict.storeId : undefined
  }

  /** Returns a new `version` for a write that replaces `expectedVersion`. */
  nextVersion(expectedVersion: number): number {
    return versionAfter(expectedVersion, this.#node)
  }

  load$(...args: Parameters<GuardedStore['load$']>): Observable<StoreReply<LoadedRows>> {
    return this.#reply$('load', this.#store.load$(...args))
  }

  /** Saves rows and emits the ids of those that were committed. */
  save$(...args: Parameters<GuardedStore['save$']>): Observable<StoreReply<ReadonlySet<string>>> {
    return this.#reply$('save', this.#store.save$(...args))
  }

  list$(type: string): Observable<StoreReply<ReadonlySet<string>>> {
    return this.#reply$('list', this.#store.list$(type))
  }

  /** Builds the diagnostic for a peer that publishes a different `storeId` for this feature. */
  otherStoreReport(peer: PeerName): Omit<Diagnostic, 'severity'> {
    const message = `${this.subject}: ${peer} uses a different store from this node, so the two nodes cannot share work; give both nodes the same database and schema, or use different cluster names if they should be separate`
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
    const reason = `the store's "${operation}" call failed: ${reasonOf(isPermanent ? error.cause : error)}`
    if (this.#reports.tryAcquire(operation, this.#node.scheduler.now()))
      this.#node.report({ kind: 'store-failed', message: `${this.subject}: ${reason}` })
    return { kind: 'store-failed', reason, isPermanent }
  }
}
