import {
  AsyncSubject,
  catchError,
  defer,
  EMPTY,
  exhaustMap,
  filter,
  map,
  merge,
  type Observable,
  of,
  race,
  repeat,
  Subscription,
  switchMap,
  takeWhile,
  tap,
  timer,
} from 'rxjs'
import { KeyedSubject } from '../core/lib/keyed-subject.js'
import { execute } from './commands.js'
import type { EntitiesContext } from './context.js'
import type { Copy } from './copy.js'
import { type Batch, type Head, nameOf, type Process, type Protocol, type Row } from './protocol.js'
import { Store } from './store.js'

/** A batch waits this long for its entities to load. Then the other commands go ahead. */
const loadWaitMs = 50

/** Serves one shard for one epoch. It confirms nothing before the backup has it, not even a read, and resigns at the first doubt. */
export class Owner {
  readonly store: Store
  /** The rows of entities, with the version of the shard at which they were confirmed. */
  readonly #confirmed = new KeyedSubject<readonly [number, Row]>()
  readonly #subscriptions = new Subscription()

  constructor(
    private readonly shard: number,
    private readonly copy: Copy,
    private readonly context: EntitiesContext,
    private readonly resign: () => void,
  ) {
    this.store = new Store(copy.rows, context, {
      commit$: (rows) => this.#commit$(rows),
      isWatched: (id) => this.#confirmed.isObserved(id),
    })
  }

  get head(): Head {
    return this.copy.head
  }

  start(): void {
    this.#subscriptions.add(this.store.start())
    const changes$ = this.context.placement.candidates$.pipe(exhaustMap(() => this.#adjustVoters$()))
    this.#subscriptions.add(changes$.subscribe({ error: () => this.#giveUp() }))
  }

  stop(): void {
    this.#subscriptions.unsubscribe()
    this.#confirmed.complete()
  }

  /** Emits the results of a batch, or `null` if the caller should ask again. */
  run$(batch: Batch): Observable<string | null> {
    const loaded$ = this.store.load$(batch.commands.map(([id]) => id))
    if (loaded$ === undefined) return this.#execute$(batch)
    return race(loaded$, timer(loadWaitMs, this.context.scheduler)).pipe(switchMap(() => this.#execute$(batch)))
  }

  /** The confirmed states of an entity from now on. Completes when this owner resigns. */
  watch$(id: string): Observable<Protocol['watch']['response']> {
    const watch$ = defer(() => {
      const obstacle = this.store.obstacleOf(id)
      if (obstacle !== undefined) return obstacle === null ? EMPTY : of(obstacle)
      const { version = 0, text = this.context.initialText } = this.copy.rows.entities.get(id) ?? {}
      const fromVersion = this.head.version
      const later$ = this.#confirmed.of$(id).pipe(
        filter(([confirmedAt]) => confirmedAt > fromVersion),
        map(([, row]) => [row[2], row[3] ?? this.context.initialText] as const),
      )
      const current$ = this.#commit$([]).pipe(
        filter(Boolean),
        map(() => [version, text] as const),
      )
      return merge(current$, later$)
    })
    return this.store.load$([id])?.pipe(switchMap(() => watch$)) ?? watch$
  }

  #execute$(batch: Batch): Observable<string | null> {
    if (this.#subscriptions.closed) return of(null)
    const { rows } = this.copy
    const { context } = this
    const isNew = (rows.callers.get(batch.caller)?.version ?? 0) < batch.number
    const confirmed$ = this.#commit$(isNew ? execute(rows, batch, (id) => this.store.obstacleOf(id), context) : [])
    const last = rows.callers.get(batch.caller)
    const results = last?.version === batch.number ? last.text : null
    if (this.head.holders.length === 1)
      context.report('entities-no-backup', 'they have no backup, because no other process can hold them')
    return context.waitForBackup ? confirmed$.pipe(map((isConfirmed) => (isConfirmed ? results : null))) : of(results)
  }

  /** Applies a change at once, and sends it to the backup. Emits whether the backup has it. */
  #commit$(rows: readonly Row[], voters?: readonly Process[]): Observable<boolean> {
    if (this.#subscriptions.closed) return of(false)
    const { head, shard, context } = this
    const [
      {
        epoch,
        holders: [, backup],
      },
      version,
    ] = [head, (head.version += 1)]
    this.copy.rows.put(rows, context.scheduler.now())
    const outcome = new AsyncSubject<boolean>()
    const appended$ =
      backup === undefined ? of(true) : context.append$(nameOf(backup), { shard, epoch, version, rows, voters })
    appended$.subscribe((isAppended) => {
      if (isAppended) {
        head.confirmed = [epoch, version]
        head.voters = voters ?? head.voters
        for (const row of rows) if (row[0] === 'entities') this.#confirmed.next(row[1], [version, row])
      } else this.#giveUp()
      outcome.next(isAppended)
      outcome.complete()
    })
    return outcome
  }

  /**
   * Makes the candidates the voters, one change at a time. Then any majority of the list at the owner overlaps any majority of the list at
   * the backup, also if a partition interrupts the change.
   */
  #adjustVoters$(): Observable<unknown> {
    const { placement, messages } = this.context
    const { head, shard } = this
    const next = (): Process | undefined => {
      const wanted = [...head.holders, ...placement.candidates]
      return (
        wanted.find((process) => !head.voters.includes(process)) ??
        head.voters.find((process) => !wanted.includes(process))
      )
    }
    const change$ = defer(() => {
      const process = next()
      if (process === undefined || this.#subscriptions.closed) return of(false)
      const isNew = !head.voters.includes(process)
      const voters = isNew ? [...head.voters, process] : head.voters.filter((voter) => voter !== process)
      const told$ = messages.request(nameOf(process), 'settle', {
        shard,
        epoch: head.epoch,
        isVoter: isNew,
        dropsCopy: false,
      })
      // A new voter must know that the shard has served. A former one may leave.
      if (isNew) return told$.pipe(switchMap(() => this.#commit$([], voters)))
      return this.#commit$([], voters).pipe(
        tap((isConfirmed) => isConfirmed && told$.pipe(catchError(() => EMPTY)).subscribe()),
      )
    })
    return change$.pipe(repeat(), takeWhile(Boolean))
  }

  #giveUp(): void {
    if (!this.#subscriptions.closed) this.resign()
  }
}
