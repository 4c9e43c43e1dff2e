import { map, type Observable, type SchedulerLike, takeUntil, takeWhile, timer } from 'rxjs'
import { formatDuration } from '../core/lib/clock.js'
import { firstReportMs, reportIntervalMs } from '../core/joining/joining.js'
import type { Diagnostic } from '../core/state/events.js'
import { LifecycleError } from '../lib/errors.js'
import { messageOf, show } from '../lib/show.js'
import type { Driver } from './driver.js'
import type { NodeStatus, Work } from './lifecycle-types.js'
import { endOf$ } from './work.js'

/** The work that keeps a node from becoming ready, and the entry that tells its peers. */
export class Starting {
  /** Work that has failed stays here. Several pieces may have the same name. */
  readonly #pending = new Set<{ readonly name: string }>()
  #failure: LifecycleError | undefined

  /** @param changed Gets each new state, in a task of the node's queue. */
  constructor(
    private readonly driver: Driver,
    private readonly stopped$: Observable<unknown>,
    private readonly changed: (state: Pick<NodeStatus, 'waitsFor' | 'reason'>) => void,
  ) {}

  get isPending(): boolean {
    return this.#pending.size > 0
  }

  add(name: string, work: Work): void {
    const end$ = endOf$('delayReady', name, work)
    if (this.driver.node !== undefined && !this.isPending) {
      throw new LifecycleError(
        `delayReady(${show(name)}) comes too late, because the node runs: call it before start()`,
      )
    }
    const piece = { name }
    this.#pending.add(piece)
    this.#emit()
    end$.pipe(takeUntil(this.stopped$)).subscribe({
      error: (cause: unknown) => this.#fail(name, cause),
      complete: () => {
        this.#pending.delete(piece)
        if (!this.isPending && this.driver.node !== undefined) this.driver.command({ kind: 'starting', isOver: true })
        this.#emit()
      },
    })
  }

  /** The reports of a long wait. Subscribe when the node begins to run. */
  reports$(scheduler: SchedulerLike): Observable<Diagnostic> {
    return timer(firstReportMs, reportIntervalMs, scheduler).pipe(
      map((count) => ({ count, names: this.#names() })),
      takeWhile(({ names }) => names.length > 0),
      map(({ count, names }) => {
        const reason = this.#failure?.message ?? `it waits for ${names.map(show).join(', ')} (delayReady)`
        const waited = formatDuration(firstReportMs + count * reportIntervalMs)
        return { kind: 'not-ready', message: `this node is not ready after ${waited}: ${reason}` }
      }),
    )
  }

  #fail(name: string, cause: unknown): void {
    const failure = new LifecycleError(`the start of ${show(name)} failed: ${messageOf(cause)}`, { cause })
    this.#failure ??= failure
    const message = `${failure.message}; this node stays unready, so correct the cause and restart the process`
    this.driver.report({ kind: 'start-failed', message })
    this.#emit()
  }

  #names(): readonly string[] {
    return [...this.#pending].map(({ name }) => name)
  }

  #emit(): void {
    const state = this.isPending ? { waitsFor: this.#names(), ...(this.#failure && { reason: this.#failure }) } : {}
    this.driver.queue.run(() => this.changed(state))
  }
}
