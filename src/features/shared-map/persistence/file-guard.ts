import { join } from 'node:path'
import {
  catchError,
  concatMap,
  defer,
  distinctUntilChanged,
  exhaustMap,
  interval,
  map,
  type Observable,
  of,
  repeat,
  ReplaySubject,
  shareReplay,
  switchMap,
  takeLast,
  takeUntil,
  takeWhile,
  tap,
  timer,
} from 'rxjs'
import { hostFor } from '../../../gossip/for-features.js'
import { ConfigError, type Namespace } from '../../../gossip/index.js'
import { tickMs } from '../../../lib/pure/clock.js'
import { backgroundScheduler } from '../../../lib/schedulers.js'
import type { MapContext } from '../context.js'
import { type Disk, diskOf, type FileWork, runBlocking } from './disk.js'
import { fileProblemOf } from './file-problem.js'
import { FileLock, type LockOutcome, pidOf, staleAfterMs } from './file-lock.js'

/** The average time between attempts. It varies, so that two processes don't keep withdrawing for each other. */
const retryMs = 100

/**
 * Prevents two replicas from overwriting each other's file. We hold a `FileLock` from the start of loading until the
 * last save. If the lock is unavailable, we may only append, which can't undo another process's saves.
 */
export class FileGuard {
  readonly #refused = new ReplaySubject<ConfigError>(1)
  /** Emits the reason if the replica must close. Replays to late subscribers. */
  readonly refused$ = this.#refused.asObservable()
  /** Waits for the lock when first subscribed, then emits whether we may use the file, unless the replica has closed. */
  readonly opened$: Observable<boolean>
  readonly #lock: FileLock
  readonly #disk: Disk
  /** The outcome of our latest successful attempt to open the file. */
  #outcome: LockOutcome | undefined

  /** @param checkContent Throws if the file isn't this map's. It can have changed whenever we didn't hold the lock. */
  constructor(
    private readonly path: string,
    private readonly context: MapContext,
    private readonly checkContent: () => FileWork,
  ) {
    try {
      runBlocking(checkContent())
    } catch (cause) {
      throw this.#refusalFor(cause)
    }
    this.#lock = new FileLock(path, context.namespace.clock)
    this.#disk = diskOf(context)
    this.opened$ = waitForLock$(() => this.#disk.run(this.#lock.tryAcquire()), context.namespace).pipe(
      concatMap((outcome) => this.#open$(outcome)),
      takeUntil(context.closed$),
      shareReplay({ bufferSize: 1, refCount: false }),
    )
  }

  /** Whether we can't create a lock, and so may not replace the file. */
  get mayOnlyAppend(): boolean {
    return this.#outcome?.kind === 'unavailable'
  }

  /**
   * Takes the lock if we don't have it, or throws if we may not use the file. Returns whether another process may have
   * replaced the file since we last used it.
   */
  *relock(): FileWork<boolean> {
    if (yield* this.#lock.isHeld()) return false
    const couldOnlyAppend = this.mayOnlyAppend
    yield* this.#accept(yield* this.#lock.tryAcquire())
    return !couldOnlyAppend || !this.mayOnlyAppend
  }

  /** Throws if we've lost the lock, in which case its new holder may not have seen our latest changes. */
  *checkStillHeld(): FileWork {
    if (this.#outcome?.kind === 'held' && !(yield* this.#lock.isHeld()))
      throw new Error('another process took over the file while this one was paused')
  }

  /** Returns where to prepare the file's replacement. Throws if we may only append. */
  temporaryPath(): string {
    if (this.#outcome?.kind === 'unavailable') throw this.#outcome.cause
    return join(this.#lock.temporaryFolder, 'next')
  }

  release(): FileWork {
    return this.#lock.release()
  }

  #open$(outcome: LockOutcome): Observable<boolean> {
    return this.#disk.run(this.#accept(outcome)).pipe(
      tap(() => this.#keepRenewing()),
      map(() => true),
      catchError((cause: unknown) => {
        const refusal = this.#refusalFor(cause)
        this.context.namespace.report({ kind: 'map-file', message: refusal.message })
        this.#refused.next(refusal)
        return of(false)
      }),
    )
  }

  #keepRenewing(): void {
    const renew$ = (): Observable<unknown> => this.#disk.run(this.#lock.renew())
    renewalTimes$(this.context).pipe(exhaustMap(renew$)).subscribe()
  }

  *#accept(outcome: LockOutcome): FileWork {
    if (outcome.kind === 'taken')
      throw new Error(`it is in use by process ${pidOf(outcome.rival)}; give each process and each map its own file`)
    try {
      yield* this.checkContent()
    } catch (cause) {
      yield* this.release()
      throw cause
    }
    this.#outcome = outcome
  }

  #refusalFor(cause: unknown): ConfigError {
    const message = `option "file": shared map "${this.context.name}" cannot use ${this.path}: ${fileProblemOf(cause)}`
    return new ConfigError(message, { cause })
  }
}

/**
 * Tries to take the lock, and emits the final outcome. If another process has it, we wait until that process releases
 * it or its claim goes stale. We give up once it has kept renewing for `staleAfterMs`, which shows that it's running.
 */
const waitForLock$ = (
  attempt$: () => Observable<LockOutcome>,
  { random, scheduler }: Pick<Namespace, 'random' | 'scheduler'>,
): Observable<LockOutcome> =>
  defer(() => {
    const firstRenewalsMs = new Map<string, number>()
    const judge = (outcome: LockOutcome): { readonly outcome: LockOutcome; readonly isFinal: boolean } => {
      if (outcome.kind !== 'taken') return { outcome, isFinal: true }
      const { name, renewedMs } = outcome.rival
      const firstMs = firstRenewalsMs.getOrInsert(name, renewedMs)
      return { outcome, isFinal: renewedMs - firstMs >= staleAfterMs }
    }
    return defer(attempt$).pipe(
      map(judge),
      repeat({ delay: () => timer(Math.round(retryMs * (0.5 + random())), scheduler) }),
      takeWhile(({ isFinal }) => !isFinal, true),
      takeLast(1),
      map(({ outcome }) => outcome),
    )
  })

/** Emits when the lock should be renewed. The node's ticks would keep the process alive, so they wait for its start. */
const renewalTimes$ = ({ gossip, closed$ }: MapContext): Observable<unknown> =>
  gossip.status$.pipe(
    map((status) => status === 'idle'),
    distinctUntilChanged(),
    switchMap((isIdle) => (isIdle ? interval(tickMs, backgroundScheduler) : hostFor(gossip).ticks$)),
    takeUntil(closed$),
  )
