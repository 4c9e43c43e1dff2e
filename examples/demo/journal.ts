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

/** A report, and when the parent received it by its own clock. */
export interface Observation {
  readonly by: Name
  readonly atMs: number
  readonly report: Report
}

/** Something that a process should see; `what` completes the sentence "bob did not ...". */
export interface Expectation {
  readonly by: Name
  readonly what: string
  readonly matches: (report: Report) => boolean
}

/** Which expectations came true, when, and which did not. */
export interface Outcome {
  readonly seen: readonly Observation[]
  readonly missing: readonly string[]
}

/**
 * A wait ends as soon as its reports have arrived, however busy the machine is. This limit only ends a demo that hangs.
 * Each event in any process starts it again.
 */
const maxSilenceMs = 120_000

/** Stores all reports, so that a wait also finds those that arrived before it began. */
export class Journal {
  readonly #observations = new ReplaySubject<Observation>(Infinity)
  readonly observations$: Observable<Observation> = this.#observations.asObservable()

  add(by: Name, report: Report): void {
    this.#observations.next({ by, atMs: performance.now(), report })
  }

  /** Ends every wait, now and later, with an error. */
  abort(cause: Error): void {
    this.#observations.error(cause)
  }

  /** Waits until all expectations have come true after `sinceMs`, or until the processes have fallen silent. */
  async expect(expectations: readonly Expectation[], sinceMs: number): Promise<Outcome> {
    const givenUp$ = this.observations$.pipe(
      filter(({ report }) => report.kind !== 'diagnostic'), // a warning may repeat without end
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

  /** Everything so far that matches. */
  async past(matches: (observation: Observation) => boolean): Promise<Observation[]> {
    return lastValueFrom(this.observations$.pipe(filter(matches), takeUntil(timer(0)), toArray()), { defaultValue: [] })
  }
}
