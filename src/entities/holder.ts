import { defer, EMPTY, endWith, first, ignoreElements, merge, type Observable, repeat, timer } from 'rxjs'
import type { StepHandler } from './bundles.js'
import type { EntitiesContext } from './context.js'
import { shardCount, shardOf, type Step, type Steps } from './protocol.js'
import { Shard } from './shard.js'
import { placeShard$ } from './takeover.js'

/** A process that leaves checks this often whether its handover is complete. */
const handoverCheckMs = 50

/** All shards of one type on this process. */
export class Holder {
  readonly #shards: readonly Shard[]
  #isClosed = false
  readonly changed$: Observable<unknown>

  constructor(private readonly context: EntitiesContext) {
    const { messages, bundles, placement } = context
    this.#shards = Array.from({ length: shardCount }, (_, number) => new Shard(number, context))
    this.changed$ = merge(...this.#shards.map(({ changed$ }) => changed$))
    const at = ({ shard }: Pick<Step, 'shard'>): Shard => this.#shards[shard] as Shard
    const answer = <K extends keyof Steps>(topic: K, handler: StepHandler<K>): void =>
      bundles.answer(topic, () => placement.self, handler)
    answer('run', (batch, respond) => {
      const { owner } = at(batch)
      return owner === undefined ? respond(null) : owner.run(batch, respond)
    })
    answer('append', (change, respond) => respond(at(change).append(change)))
    answer('promise', (step, respond) => respond(this.#isClosed ? null : at(step).promise(step)))
    answer('install', (step, respond) => at(step.config).install$(step).subscribe(respond))
    answer('accept', (config, respond) => respond(at(config).accept(config)))
    answer('nudge', (step, respond) => respond(at(step).nudge(step)))
    messages.answer('page', (step, { peer }) => at(step).page(step, peer))
    messages.answerStream('watch', (id) => at({ shard: shardOf(id) }).watch$(id))
  }

  /** How the shards are spread, for the metrics and the dashboard. */
  get counts(): Record<'owned' | 'backedUp' | 'withoutBackup', number> {
    const owners = this.#shards.flatMap(({ owner }) => owner ?? [])
    const backedUp = this.#shards.filter(({ config }) => config?.teams[0][1] === this.context.placement.self).length
    return { owned: owners.length, backedUp, withoutBackup: owners.filter(({ backup }) => backup === undefined).length }
  }

  get hasEntities(): boolean {
    return this.#shards.some(({ copy }) => (copy?.entities.size ?? 0) > 0)
  }

  /** Takes and gives up shards for as long as it has a subscriber. */
  place$(): Observable<unknown> {
    return merge(...this.#shards.map((shard) => placeShard$(shard, this.context)))
  }

  /** Completes when no takeover needs this process, and it is idle. The last process saves its entities instead. */
  handover$(isIdle: () => boolean): Observable<unknown> {
    const { placement, scheduler, save } = this.context
    const isServedAlone = ({ owner }: Shard): boolean => owner !== undefined && owner.backup === undefined
    const isLast = (): boolean =>
      placement.live.every((process) => process === placement.self) &&
      this.#shards.every((shard) => !shard.isVoter || isServedAlone(shard))
    const isReplaced = (): boolean =>
      !placement.candidates.includes(placement.self) && !this.#shards.some(({ isVoter }) => isVoter)
    // A failed process may only be cut off, and return in time.
    const isWorthWaiting = (): boolean => this.hasEntities && (save !== undefined || placement.missing.length > 0)
    const saveAll$ = (): Observable<unknown> =>
      merge(...this.#shards.map(({ owner }) => owner?.store.evict$() ?? EMPTY))
    return defer(() => (save !== undefined && isLast() ? saveAll$() : EMPTY)).pipe(
      ignoreElements(),
      endWith(undefined),
      repeat({ delay: () => timer(handoverCheckMs, scheduler) }),
      first(() => isIdle() && (isReplaced() || (isLast() && !isWorthWaiting()))),
    )
  }

  /** Stops serving, and takes part in no further takeover. */
  close(): void {
    this.#isClosed = true
    for (const shard of this.#shards) shard.resign()
  }
}
