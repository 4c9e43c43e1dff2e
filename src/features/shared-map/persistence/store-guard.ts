import {
  BehaviorSubject,
  EMPTY,
  filter,
  ignoreElements,
  merge,
  type Observable,
  ReplaySubject,
  switchMap,
  take,
  takeUntil,
  timer,
} from 'rxjs'
import { ConfigError, type PeerName } from '../../../gossip/index.js'
import type { IdentityVerdict, StoreClient } from '../../storage/for-features.js'
import type { MapContext } from '../context.js'

/**
 * Keeps replicas with different stores from exchanging entries. A replica without a store is compatible with all others, so that a
 * rolling deploy can add a store.
 *
 * A node that cannot reach its store yet assumes the store id of its peers. If its own store later has another id, the replica is
 * refused before it reads or writes a row.
 */
export class StoreGuard {
  /** While this is `true`, a peer with another store causes a refusal. Afterwards, such a peer is only reported and ignored. */
  isJoining = true
  readonly #storeId = new BehaviorSubject<string | undefined>(undefined)
  /** Emits `storeId` when it becomes known, also to later subscribers. */
  readonly storeId$ = this.#storeId.pipe(filter(Boolean), take(1))
  readonly #accepted = new ReplaySubject<void>(1)
  /** Emits when the replica may use its store, also to later subscribers. */
  readonly accepted$ = this.#accepted.pipe(take(1))
  readonly #refused = new ReplaySubject<ConfigError>(1)
  /** Emits the reason if the replica must close, also to later subscribers. */
  readonly refused$ = this.#refused.pipe(take(1))
  /** Emits one call timeout after the start of the node. During an outage, the replica then turns to its peers. */
  readonly startTimeout$: Observable<unknown> = EMPTY
  /** Completes at `accepted$` or `startTimeout$`, and at once without a store. The replica contacts no peer before. */
  readonly checked$: Observable<never> = EMPTY
  /** The peer whose store id this node has assumed. */
  #assumedFrom: PeerName | undefined
  /** The ids of the other stores that this node has reported. */
  readonly #otherStoreIds = new Set<string>()
  readonly #nodeStarted$: Observable<unknown>

  constructor(
    private readonly context: MapContext,
    private readonly client: StoreClient | undefined,
  ) {
    this.#nodeStarted$ = context.gossip.status$.pipe(
      filter((status) => status !== 'idle'),
      take(1),
    )
    if (client === undefined) return
    this.startTimeout$ = this.#nodeStarted$.pipe(switchMap(() => timer(client.timeoutMs, context.namespace.scheduler)))
    this.checked$ = merge(this.accepted$, this.startTimeout$).pipe(take(1), ignoreElements())
  }

  /** Asks the store for its identity as soon as the node has started. */
  start(): void {
    const verdict$ = this.#nodeStarted$.pipe(switchMap(() => this.client?.identity$ ?? EMPTY))
    verdict$.pipe(takeUntil(this.context.closed$)).subscribe((verdict) => this.#applyVerdict(verdict))
  }

  /** The id that this replica publishes. `undefined` without a store, and until the store or a peer has named it. */
  get storeId(): string | undefined {
    return this.#storeId.value
  }

  /** Whether this replica may exchange entries with one that publishes this store id. */
  matches(storeId: string | undefined): boolean {
    return storeId === undefined || this.storeId === undefined || storeId === this.storeId
  }

  /** Handles the store id of another replica: assumes it if this node has none yet, and reports a mismatch. */
  observe(peer: PeerName, storeId: string | undefined): void {
    if (this.client === undefined || storeId === undefined) return
    if (this.storeId === undefined) {
      this.#assumedFrom = peer
      this.#storeId.next(storeId)
    } else if (storeId !== this.storeId && !this.#otherStoreIds.has(storeId)) {
      this.#otherStoreIds.add(storeId)
      this.#reportMismatch(peer, { refuses: this.isJoining })
    }
  }

  #applyVerdict(verdict: IdentityVerdict): void {
    if (verdict.kind === 'refused') return this.#refused.next(verdict.error)
    if (this.#assumedFrom !== undefined && !this.matches(verdict.storeId))
      return this.#reportMismatch(this.#assumedFrom, { refuses: true })
    this.#storeId.next(verdict.storeId)
    this.#accepted.next()
  }

  #reportMismatch(peer: PeerName, { refuses }: { readonly refuses: boolean }): void {
    if (this.client === undefined) return
    const report = this.client.otherStoreReport(peer)
    this.context.namespace.report(report)
    if (refuses) this.#refused.next(new ConfigError(report.message))
  }
}
