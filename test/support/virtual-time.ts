import { type RunHelpers, TestScheduler } from 'rxjs/testing'

/** RxJS's marble testing helpers, plus the `scheduler` to pass to code that takes one. */
export interface VirtualTime extends RunHelpers {
  readonly scheduler: TestScheduler
}

/** Runs a marble test in virtual time, where each character is one millisecond. */
export const inVirtualTime = (draw: (time: VirtualTime) => void): void => {
  const scheduler = new TestScheduler((actual, expected) => expect(actual).toEqual(expected))
  scheduler.run((helpers) => draw({ ...helpers, scheduler }))
}

/** Returns a fake random number generator that cycles through `numbers`. */
export const chances = (...numbers: readonly number[]): (() => number) => {
  let next = 0
  return () => numbers[next++ % numbers.length]!
}
