import {
  auditTime,
  defer,
  EMPTY,
  endWith,
  exhaustMap,
  filter,
  first,
  forkJoin,
  from,
  ignoreElements,
  interval,
  map,
  merge,
  mergeMap,
  type Observable,
  of,
  repeat,
  skip,
  Subject,
  Subscription,
  takeWhile,
  tap,
  timer,
} from 'rxjs'
import type { EntitiesContext } from './context.js'
import { isSameList } from './placement.js'
import { nameOf, shardCount, shardOf } from './protocol.js'
import { Shard } from './shard.js'
import { takeovers$ } from './takeover.js'

/** How the shards of one type are spread, as each node publishes it for the metrics and the dashboard. */
export type ShardCounts = { readonly owned: number; readonly backedUp: number; readonly withoutBackup: number }

/** The owner usually moves a misplaced shard within this time by itself. */
const nudgeIntervalMs = 1000

/** All shards of one type on this node. */
export class Holder {
  readonly #changed = new Subject<void>()
  readonly #shards: readonly Shard[]
  readonly #subscriptions = new Subscription()
  /** The versions at which the last process has saved its shards. */
  readonly #savedVersions = new Map<Shard, number>()

  readonly changed$ = this.#changed.asObservable()

  constructor(private readonly context: EntitiesContext) {
    const { messages } = context
    this.#shards = Array.from(
      { length: shardCount },
      (_, number) => new Shard(number, context, () => this.#changed.next()),
    )
    const at = ({ shard }: { readonly shard: number }): Shard => this.#shards[shard] as Shard
    messages.answer('run', (batches) => forkJoin(batches.map((batch) => at(batch).owner?.run$(batch) ?? of(null))))
    messages.answer('append', (changes) => changes.map((change) => at(change).append(change)))
    messages.answer('promise', (step) => at(step).promise(step))
    messages.answer('page', (step) => at(step).page(step))
    messages.answer('install', (step) => at(step).install$(step))
    messages.answer('settle', (step) => at(step).settle(step))
    messages.answerStream('watch', (id) => at({ shard: shardOf(id) }).owner?.watch$(id) ?? EMPTY)
    messages.of$('nudge').subscribe(({ value }) => this.#shards[value]?.doubts.next())
  }

  get counts(): ShardCounts {
    const owned = this.#shards.flatMap(({ owner }) => owner?.head ?? [])
    const backedUp = this.#shards.filter(({ copy, owner }) => copy !== undefined && owner === undefined).length
    return { owned: owned.length, backedUp, withoutBackup: owned.filter(({ holders }) => holders.length === 1).length }
  }

  /** Whether entities would end with this process, or lose a copy that no other process has replaced. */
  get hasUnsavedEntities(): boolean {
    return this.#shards.some((shard) => (shard.copy?.rows.entities.size ?? 0) > 0 && !this.#isSaved(shard))
  }

  start(): void {
    const { placement, scheduler } = this.context
    this.#subscriptions.add(merge(...this.#shards.map((shard) => takeovers$(shard, this.context))).subscribe())
    const misplaced$ = interval(nudgeIntervalMs, scheduler).pipe(
      map(() => this.#shards.filter(({ isMisplaced }) => isMisplaced)),
      takeWhile(({ length }) => length > 0),
    )
    const changes$ = merge(placement.candidates$, this.#changed)
    this.#subscriptions.add(changes$.pipe(exhaustMap(() => misplaced$)).subscribe((shards) => this.#nudge(shards)))
  }

  /** Completes when this process holds no copy and no vote. The last process saves its entities instead. */
  handover$(): Observable<unknown> {
    const { placement, scheduler, save } = this.context
    const isEmpty = (): boolean =>
      !placement.candidates.includes(placement.self) &&
      this.#shards.every(({ copy, isVoter }) => copy === undefined && !isVoter)
    const isLast = (): boolean => placement.live.every((process) => process === placement.self)
    const unsaved = (): Shard[] =>
      this.#shards.filter((shard) => save !== undefined && shard.copy !== undefined && !this.#isSaved(shard))
    const round$ = defer(() =>
      from(isSameList(placement.candidates, [placement.self]) ? unsaved() : []).pipe(
        mergeMap((shard) => this.#save$(shard), 8),
        ignoreElements(),
        endWith(0),
      ),
    )
    const pause$ = (): Observable<unknown> =>
      merge(
        this.#changed.pipe(auditTime(0, scheduler)),
        placement.candidates$.pipe(skip(1)),
        timer(nudgeIntervalMs, scheduler),
      )
    return round$.pipe(
      repeat({ delay: pause$ }),
      first(() => (isLast() ? unsaved().length === 0 : isEmpty())),
    )
  }

  close(): void {
    this.#subscriptions.unsubscribe()
    for (const shard of this.#shards) shard.resign()
  }

  #isSaved(shard: Shard): boolean {
    return this.#savedVersions.get(shard) === shard.copy?.head.version
  }

  #save$(shard: Shard): Observable<unknown> {
    const { owner } = shard
    if (owner?.head.holders.length !== 1) return EMPTY
    const { version } = owner.head
    return owner.store.saveAll$().pipe(
      filter(Boolean),
      tap(() => this.#savedVersions.set(shard, version)),
    )
  }

  #nudge(shards: readonly Shard[]): void {
    const { placement, messages } = this.context
    for (const { number } of shards) {
      const [owner] = placement.holdersOf(number)
      if (owner !== undefined) messages.send([nameOf(owner)], 'nudge', number)
    }
  }
}
