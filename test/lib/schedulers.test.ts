import { maxTimerMs } from '../../src/lib/arguments.js'
import { processScheduler, toSlot } from '../../src/lib/schedulers.js'

beforeEach(() => jest.useFakeTimers({ now: 0 }))
afterEach(() => jest.useRealTimers())

/** Runs for that long; returns when each of the works ran. */
const timesDuring = (ms: number, schedule: (run: (name: string) => () => void) => void): Record<string, number[]> => {
  const times: Record<string, number[]> = {}
  schedule((name) => () => {
    times[name] ??= []
    times[name].push(processScheduler.now())
  })
  jest.advanceTimersByTime(ms)
  return times
}

test('the scheduler does not change a short delay', () => {
  const times = timesDuring(1000, (run) => {
    processScheduler.schedule(run('at once'))
    processScheduler.schedule(run('soon'), 20)
  })
  expect(times).toEqual({ 'at once': [expect.any(Number)], soon: [20] })
  expect(times['at once']![0]).toBeLessThanOrEqual(1)
})

test('a delay is never negative, because newer Node versions would print a warning', () => {
  expect(toSlot(-2)).toBe(0)
})

test('the longest delay is not extended to a slot, because Node would fire the timer at once', () => {
  expect(toSlot(maxTimerMs)).toBe(maxTimerMs)
})

test('long timers that start at different times fire together, within a slot after their deadlines', () => {
  const times = timesDuring(3000, (run) => {
    for (const [i, startMs] of [1, 7, 33, 50].entries()) {
      setTimeout(() => processScheduler.schedule(run(`node ${i}`), 1000), startMs)
    }
  })
  expect(times).toEqual({ 'node 0': [1050], 'node 1': [1050], 'node 2': [1050], 'node 3': [1050] })
})

test('scheduled work runs once with its state, and its subscription then closes', () => {
  const work = jest.fn()
  const action = processScheduler.schedule(work, 500, 'state')
  jest.advanceTimersByTime(10_000)
  expect(work.mock.calls).toEqual([['state']])
  expect(action.closed).toBe(true)
})

test('rescheduling replaces the timer', () => {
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

test('cancelled work does not run, and leaves no timer', () => {
  const work = jest.fn()
  processScheduler.schedule(work, 1000).unsubscribe()
  expect(jest.getTimerCount()).toBe(0)
  jest.advanceTimersByTime(10_000)
  expect(work).not.toHaveBeenCalled()
})
