import { debounceTime, EMPTY, interval, merge, type Observable, of, switchMap } from 'rxjs'
import { perform } from '../../core/lib/operators.js'
import { pauseCheckIntervalMs, PauseDetector } from '../../lib/pause-detector.js'
import { written$ } from '../../api/own-values.js'
import type { Gossip, Namespace } from '../../index.js'
import { CommandQueue } from '../client/command-queue.js'
import { ShardRoute } from './shard-route.js'
import type { EntitiesContext } from '../context.js'
import type { Backend, HeldEntity, IdList } from '../backend.js'
import { ShardHost, type ShardCounts } from './shards/shard-host.js'
import type { Shard } from './shards/shard.js'
import type { Deregistration } from '../cluster/registration.js'
import { firstDueMs } from '../runtime/record.js'
import { backupIn, nameOf, shardCount, shardOf } from '../cluster/replica-set.js'
import { placeShards$ } from './failover/place-shards.js'
import { preconnect$, whenConnected$ } from './failover/preconnect.js'
import type { ReplicatedContext } from './context.js'
import { LossReports } from './loss-reports.js'
import { firstEventMs } from '../runtime/outbox/events.js'
import { DeadLetterBuckets } from './dead-letter-buckets.js'

/** The shard counts are published when no shard has moved for this long, because their gossip would slow down failovers. */
const countsDelayMs = 3000

/** The backend of `replicatedMemory`: primary-backup replication of each shard, with Paxos to change its replicas. */
export class ReplicatedBackend implements Backend {
  readonly changed$: Observable<unknown>
  readonly deadLetters: DeadLetterBuckets
  readonly #context: ReplicatedContext
  readonly #host: ShardHost
  readonly #routes: readonly ShardRoute[]
  readonly #queues: readonly CommandQueue[]

  constructor(
    private readonly gossip: Gossip,
    private readonly namespace: Namespace,
    private readonly type: string,
    shared: EntitiesContext,
  ) {
    const context = {
      ...shared,
      losses: new LossReports(shared.reports, shared.scheduler),
      pauseDetector: new PauseDetector(shared.clock),
    }
    this.#context = context
    this.#host = new ShardHost(context)
    this.#routes = Array.from({ length: shardCount }, (_, shard) => new ShardRoute(shard, context))
    this.#queues = this.#routes.map((route) => new CommandQueue(route, context))
    this.deadLetters = new DeadLetterBuckets(this, context)
    this.changed$ = merge(this.#host.changed$, context.placement.changed$)
  }

  get hasHandedOver(): boolean {
    return this.#host.hasHandedOver
  }

  get deregistration(): Deregistration {
    return this.#host.deregistration
  }

  get oldestDue(): Backend['oldestDue'] {
    const oldest = { timerMs: Infinity, eventMs: Infinity }
    for (const { owner, replica } of this.#host.shards) {
      if (owner === undefined || replica === undefined) continue
      for (const record of replica.scheduled.values()) {
        oldest.timerMs = Math.min(oldest.timerMs, firstDueMs(record))
        oldest.eventMs = Math.min(oldest.eventMs, firstEventMs(record))
      }
    }
    return oldest
  }

  get idLists(): readonly IdList[] {
    return this.#routes
  }

  commandQueueOf(id: string): CommandQueue {
    return this.#queues[shardOf(id)] as CommandQueue
  }

  states$(id: string): Observable<string | null> {
    return (this.#routes[shardOf(id)] as ShardRoute).states$(id)
  }

  held$(id: string): Observable<HeldEntity> {
    const { replica, config, owner } = this.#host.shards[shardOf(id)] as Shard
    if (replica === undefined) return EMPTY
    const backup = backupIn(config?.replicaSet ?? [])
    return of({
      isServing: owner !== undefined,
      durableStorage: { kind: 'backup', name: backup === undefined ? null : nameOf(backup) },
      record: replica.recordOf(id),
    })
  }

  work$(): Observable<unknown> {
    const { scheduler, pauseDetector, prefersAvailability } = this.#context
    const pauseChecks$ = interval(pauseCheckIntervalMs, scheduler).pipe(perform(() => pauseDetector.check()))
    const counts$ = this.#host.changed$.pipe(
      debounceTime(countsDelayMs, scheduler),
      switchMap(() => written$(this.namespace, () => this.#publishCounts(this.#host.counts))),
    )
    // `counts$` must subscribe first, because a lone process takes over its shards synchronously.
    return merge(
      counts$,
      prefersAvailability ? pauseChecks$ : EMPTY,
      this.#context.losses.work$(),
      this.#host.evacuate$(),
      preconnect$(this.#context),
      placeShards$(this.#host, this.#context),
    )
  }

  /** Shards move to a process as soon as it is ready. If it connected only then, commands of lossy entities would time out. */
  warmUp$(): Observable<never> {
    return this.#context.prefersAvailability ? whenConnected$(this.#context) : EMPTY
  }

  retire(): void {
    this.#host.close()
  }

  end(): void {
    this.#context.losses.flush()
    if (this.#host.hasUnsavedEntities) {
      const detail =
        'this process ends, and no other process has taken all of them; their states, waiting events and dead letters may be lost'
      this.#context.reports.noteOnlyCopy('not-handed-over', detail)
    }
    if (this.gossip.status !== 'stopped' && this.namespace.get('shards') !== undefined) this.#publishCounts(undefined)
  }

  /** One key holds the counts of all types. `undefined` removes those of this type. */
  #publishCounts(counts: ShardCounts | undefined): void {
    this.namespace.set('shards', { ...(this.namespace.get('shards') as object), [this.type]: counts })
  }
}
