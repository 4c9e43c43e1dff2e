import {
  debounceTime,
  filter,
  lastValueFrom,
  map,
  merge,
  type Observable,
  ReplaySubject,
  startWith,
  take,
  takeUntil,
  timer,
  toArray,
} from 'rxjs'
import type { Report } from './messages.js'
import type { Name } from './timeline.js'

/** A report and its arrival time on the parent's clock. */
export interface Observation {
  readonly by: Name
  readonly atMs: number
  readonly report: Report
}

/** Something that a process should report. `what` completes the sentence "bob did not ...". */
export interface Expectation {
  readonly by: Name
  readonly what: string
  readonly matches: (report: Report) => boolean
}

/** The observations that met an expectation, and a description of each unmet one. */
export interface Outcome {
  readonly seen: readonly Observation[]
  readonly missing: readonly string[]
}

/**
 * How long to wait without a report (other than diagnostics) before assuming that the demo has hung. Generous, to allow
 * for busy machines.
 */
const maxSilenceMs = 120_000

/** Records every report, so `expect` can also match ones that arrived before it was called. */
export class Journal {
  readonly #observations = new ReplaySubject<Observation>(Infinity)
  readonly observations$: Observable<Observation> = this.#observations.asObservable()

  add(by: Name, report: Report): void {
    this.#observations.next({ by, atMs: performance.now(), report })
  }

  /** Rejects all current and future waits. */
  abort(cause: Error): void {
    this.#observations.error(cause)
  }

  /** Waits until reports since `sinceMs` meet every expectation, or until the processes go silent. */
  async expect(expectations: readonly Expectation[], sinceMs: number): Promise<Outcome> {
    const givenUp$ = this.observations$.pipe(
      filter(({ report }) => report.kind !== 'diagnostic'), // a warning could repeat forever
      startWith(undefined),
      debounceTime(maxSilenceMs),
    )
    const waits = expectations.map(({ by, matches }, index) =>
      this.observations$.pipe(
        filter((observation) => observation.by === by && observation.atMs >= sinceMs && matches(observation.report)),
        take(1),
        map((observation) => ({ index, observation })),
      ),
    )
    const met = await lastValueFrom(merge(...waits).pipe(takeUntil(givenUp$), toArray()), { defaultValue: [] })
    const indices = new Set(met.map(({ index }) => index))
    const missing = expectations
      .filter((_, index) => !indices.has(index))
      .map(({ by, what }) => `${by} did not ${what}`)
    return { seen: met.map(({ observation }) => observation), missing }
  }

  /** Waits for a fixed time, unless the demo is aborted. */
  async watch(forMs: number): Promise<void> {
    await lastValueFrom(this.observations$.pipe(takeUntil(timer(forMs))), { defaultValue: undefined })
  }

  /** Returns the matching observations recorded so far. */
  async past(matches: (observation: Observation) => boolean): Promise<Observation[]> {
    return lastValueFrom(this.observations$.pipe(filter(matches), takeUntil(timer(0)), toArray()), { defaultValue: [] })
  }
}
