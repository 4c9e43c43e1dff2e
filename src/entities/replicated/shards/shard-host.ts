import { EMPTY, first, map, merge, type Observable, share, startWith, Subject, switchMap, take, takeUntil } from 'rxjs'
import type { ReplicatedContext } from '../context.js'
import type { Deregistration } from '../../cluster/registration.js'
import { backupIn, nameOf, shardCount, shardOf } from '../../cluster/replica-set.js'
import type { Owner } from './owner.js'
import { Shard } from './shard.js'
import { done, refused, type RequestOf } from '../../cluster/rpcs.js'
import {
  acceptRpc,
  appendRpc,
  catchUpRpc,
  evacuateRpc,
  idsTopic,
  installRpc,
  learnRpc,
  pageTopic,
  pingRpc,
  prepareRpc,
  runRpc,
  servingTopic,
  snapshotTopic,
  watchTopic,
} from '../rpcs.js'
import { Evacuation } from './evacuation.js'
import type { Respond } from '../../cluster/rpc-batcher.js'

/** How the shards are spread, for the metrics and the dashboard. */
export type ShardCounts = Record<'owned' | 'backedUp' | 'withoutBackup', number>

/** The server side of a process. It has a `Shard` for every shard number, and passes each request to the right one. */
export class ShardHost {
  readonly shards: readonly Shard[]
  /** Emits when the configuration or the owner of a shard has changed. */
  readonly changed$: Observable<unknown>
  readonly #evacuations: readonly Evacuation[]
  readonly #closed = new Subject<void>()

  constructor(private readonly context: ReplicatedContext) {
    const { messages, rpcs } = context
    this.shards = Array.from({ length: shardCount }, (_, number) => new Shard(number, context))
    this.#evacuations = this.shards.map((shard) => new Evacuation(shard, context))
    this.changed$ = merge(...this.shards.map(({ changed$ }) => changed$)).pipe(share())
    rpcs.answer(runRpc, (batch, respond) => this.#run(batch, respond))
    rpcs.answer(appendRpc, (request, respond) => respond(this.#at(request.shard).append(request)))
    rpcs.answer(pingRpc, (_, respond) => respond(done))
    rpcs.answer(prepareRpc, (request, respond) => respond(this.#at(request.shard).prepare(request)))
    rpcs.answer(installRpc, (request, respond) => this.#at(request.config.shard).install$(request).subscribe(respond))
    rpcs.answer(acceptRpc, (config, respond) => respond(this.#at(config.shard).accept(config)))
    rpcs.answer(learnRpc, (chosen, respond) => respond(this.#at(chosen.config.shard).learn(chosen)))
    rpcs.answer(catchUpRpc, (request, respond) => respond(this.#at(request.shard).catchUp(request)))
    rpcs.answer(evacuateRpc, (offer, respond) =>
      this.#evacuationOf(offer.config.shard).receive$(offer).subscribe(respond),
    )
    messages.answer(snapshotTopic, (request) => this.#evacuationOf(request.shard).page(request))
    messages.answer(pageTopic, (request, { peer }) => this.#at(request.shard).page(request, peer))
    messages.answerStream(servingTopic, (request) => this.#whenServing$(request).pipe(takeUntil(this.#closed)))
    messages.answerStream(watchTopic, (id) => this.#whileServing$(shardOf(id), (owner) => owner.watch$(id)))
    messages.answerStream(idsTopic, ({ shard, afterId }) =>
      this.#whileServing$(shard, (owner) => owner.ids$(afterId)).pipe(take(1)),
    )
  }

  get counts(): ShardCounts {
    const { self } = this.context.placement
    const owners = this.shards.flatMap(({ owner }) => owner ?? [])
    return {
      owned: owners.length,
      backedUp: this.shards.filter(({ config }) => config !== undefined && backupIn(config.replicaSet) === self).length,
      withoutBackup: owners.filter(({ backup }) => backup === undefined).length,
    }
  }

  get hasUnsavedEntities(): boolean {
    return this.#evacuations.some(({ hasUnsavedEntities }) => hasUnsavedEntities)
  }

  get deregistration(): Deregistration {
    const { self } = this.context.placement
    const shared = this.shards.filter(
      ({ number, replicaSets }) =>
        this.#evacuationOf(number).hasReachedSuccessor || replicaSets.flat().some((voter) => voter !== self),
    )
    return { sharedShards: shared.map(({ number }) => number) }
  }

  /** Whether this process may end: no failover needs it, or no other process is left to take over. */
  get hasHandedOver(): boolean {
    const { self, live, candidates, missing } = this.context.placement
    const neededShards = this.shards.filter(({ isNeeded }) => isNeeded)
    if (neededShards.length === 0 && !candidates.includes(self)) return true
    const isAlone = live.every((process) => process === self)
    const servesAlone = neededShards.every(({ owner }) => owner !== undefined && owner.backup === undefined)
    // A failed process may only be cut off, and return in time.
    const isWorthWaiting = this.shards.some(({ replica }) => replica?.hasEntities) && missing.length > 0
    return isAlone && servesAlone && !isWorthWaiting
  }

  /** Evacuates the replicas once this process has begun to leave. */
  evacuate$(): Observable<never> {
    const { placement } = this.context
    return placement.changed$.pipe(
      startWith(undefined),
      first(() => placement.isSelfEnding),
      switchMap(() => merge(...this.#evacuations.map((evacuation) => evacuation.run$()))),
    )
  }

  close(): void {
    for (const shard of this.shards) shard.close()
    this.#closed.next()
  }

  #at(shard: number): Shard {
    return this.shards[shard] as Shard
  }

  #evacuationOf(shard: number): Evacuation {
    return this.#evacuations[shard] as Evacuation
  }

  #run(batch: RequestOf<typeof runRpc>, respond: Respond<typeof runRpc>): void {
    const shard = this.#at(batch.shard)
    const { owner, config } = shard
    if (owner === undefined) return respond(refused)
    if (config?.bypassed === undefined) return owner.run(batch, respond)
    // A new caller may come from the side with the quorum. The merge would discard a command that ran on this branch.
    if (!shard.knownMembers.includes(nameOf(batch.caller))) {
      shard.resignForMerge()
      return respond(refused)
    }
    const lacksQuorum = config.bypassed.some((name) => this.context.placement.mayBeCutOff(name))
    if (!lacksQuorum) return owner.run(batch, respond)
    owner.run(batch, (answer) =>
      respond(answer.kind === 'done' ? { ...answer, response: { ...answer.response, lacksQuorum } } : answer),
    )
  }

  #whenServing$({ to, shard }: RequestOf<typeof servingTopic>): Observable<true> {
    if (to !== this.context.placement.self) return EMPTY
    return this.#at(shard)
      .wantedOwner$()
      .pipe(
        first((owner) => owner !== undefined),
        map(() => true),
      )
  }

  /** Subscribes to a stream of the shard's `Owner` whenever this process serves the shard. */
  #whileServing$<T>(shard: number, streamOf$: (owner: Owner) => Observable<T>): Observable<T> {
    return this.#at(shard)
      .wantedOwner$()
      .pipe(
        switchMap((owner) => (owner === undefined ? EMPTY : streamOf$(owner))),
        takeUntil(this.#closed),
      )
  }
}
