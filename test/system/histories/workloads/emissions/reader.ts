import { type Observable, takeUntil } from 'rxjs'
import { seconds } from '../../report.js'
import type { Rule } from './rules.js'
import type { Life, Truth } from './truth.js'

/** One of a process's streams or getters, as a check sees it. */
export interface Reader {
  readonly truth: Truth
  readonly life: Life
  readonly violate: (rule: Rule, detail: string) => void
}

export const readerOf = (truth: Truth, life: Life, where: string): Reader => ({
  truth,
  life,
  violate: (rule, detail) =>
    truth.history.violate(rule, `${life.process.id}, ${where}, at ${seconds(truth.history.nowMs)}: ${detail}`),
})

/** Runs a check inside the subscriber, on every emission until the process exits. */
export const onEach = <T>({ truth, life }: Reader, stream$: Observable<T>, check: (value: T) => void): void => {
  stream$.pipe(takeUntil(life.process.ended$)).subscribe((value) => {
    truth.history.count('emissions')
    check(value)
  })
}
