import { maxTimerMs } from '../../src/lib/arguments.js'
import { processScheduler, toSlot } from '../../src/lib/schedulers.js'

beforeEach(() => jest.useFakeTimers({ now: 0 }))
afterEach(() => jest.useRealTimers())

/** Advances the fake timers by `ms`, and returns the times at which each named task ran. */
const timesDuring = (ms: number, schedule: (run: (name: string) => () => void) => void): Record<string, number[]> => {
  const times: Record<string, number[]> = {}
  schedule((name) => () => {
    times[name] ??= []
    times[name].push(processScheduler.now())
  })
  jest.advanceTimersByTime(ms)
  return times
}

test("processScheduler doesn't round short delays", () => {
  const times = timesDuring(1000, (run) => {
    processScheduler.schedule(run('at once'))
    processScheduler.schedule(run('soon'), 20)
  })
  expect(times).toEqual({ 'at once': [expect.any(Number)], soon: [20] })
  expect(times['at once']![0]).toBeLessThanOrEqual(1)
})

test('toSlot clamps a negative delay to 0, because Node would print a warning', () => {
  expect(toSlot(-2)).toBe(0)
})

test("toSlot doesn't round up the maximum delay, because Node would fire the timer immediately", () => {
  expect(toSlot(maxTimerMs)).toBe(maxTimerMs)
})

test('processScheduler coalesces long timers whose deadlines fall in the same slot', () => {
  const times = timesDuring(3000, (run) => {
    for (const [i, startMs] of [1, 7, 33, 50].entries()) {
      setTimeout(() => processScheduler.schedule(run(`node ${i}`), 1000), startMs)
    }
  })
  expect(times).toEqual({ 'node 0': [1050], 'node 1': [1050], 'node 2': [1050], 'node 3': [1050] })
})

test('processScheduler runs work once with its state, then closes the subscription', () => {
  const work = jest.fn()
  const action = processScheduler.schedule(work, 500, 'state')
  jest.advanceTimersByTime(10_000)
  expect(work.mock.calls).toEqual([['state']])
  expect(action.closed).toBe(true)
})

test('processScheduler replaces the pending timer when work is rescheduled', () => {
  const times = timesDuring(5000, (run) => {
    const told = run('work')
    processScheduler.schedule(function (isLast?: boolean) {
      told()
      if (isLast === true) return
      this.schedule(true, 1000)
      this.schedule(true, 2000)
    }, 1000)
  })
  expect(times).toEqual({ work: [1000, 3000] })
})

test("processScheduler doesn't run cancelled work, and clears its timer", () => {
  const work = jest.fn()
  processScheduler.schedule(work, 1000).unsubscribe()
  expect(jest.getTimerCount()).toBe(0)
  jest.advanceTimersByTime(10_000)
  expect(work).not.toHaveBeenCalled()
})
