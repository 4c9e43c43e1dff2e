import { Moments } from '../../src/testing/moments.js'
import { VirtualScheduler } from '../../src/testing/virtual-scheduler.js'

test('Moments keeps the last time of each key', () => {
  const moments = new Moments(new VirtualScheduler())
  expect(moments.of('a')).toBe(-Infinity)
  moments.set('a', 20)
  moments.set('b', 30)
  moments.set('a', 10)
  expect([moments.of('a'), moments.of('b'), moments.size]).toEqual([10, 30, 2])
})

test('Moments removes past times, and keeps future ones', () => {
  const scheduler = new VirtualScheduler()
  const moments = new Moments(scheduler)
  moments.set('last', 1e9)
  let [maxSize, minAheadMs] = [0, Infinity]
  for (let i = 0; i < 100_000; i++) {
    scheduler.advanceBy(1)
    moments.set(`link ${i}`, scheduler.now() + 5)
    maxSize = Math.max(maxSize, moments.size)
    minAheadMs = Math.min(minAheadMs, moments.of(`link ${Math.max(0, i - 4)}`) - scheduler.now())
  }
  expect(maxSize).toBeLessThanOrEqual(1024)
  expect(minAheadMs).toBeGreaterThan(0)
  expect(moments.of('last')).toBe(1e9)
})
