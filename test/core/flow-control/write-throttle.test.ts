import { WriteThrottle } from '../../../src/core/state/own/write-throttle.js'
import { Parts } from '../support/context.js'

/** A write throttle that has published one write, and is throttled for 10 s. */
const make = () => {
  const parts = new Parts()
  const { own, context } = parts
  const flow = new WriteThrottle(context)
  const set = (key: string, deadlineMs = Infinity) => own.set({ key, value: 1, deadlineMs, bytes: 10 }, parts.nowMs)
  const offer = (key: string) => {
    flow.write({ key, value: 2, deadlineMs: Infinity, bytes: 10 })
  }
  offer('first')
  flow.throttle(10_000, 1)
  return { parts, own, flow, set, offer }
}

describe('the count of published and waiting keys', () => {
  it('includes a key once if it has both a tombstone and a waiting write', () => {
    const { own, flow, set, offer } = make()
    set('k')
    own.delete('k', 10, 0)
    offer('k')
    expect([flow.pressure.waitingKeys, flow.keyCount]).toEqual([1, 2])
  })

  it('stays the same when the published values of waiting keys expire', () => {
    const { parts, own, flow, set, offer } = make()
    const published = ['a', 'b', 'c'].map((key) => set(key, 1000)!)
    for (const { key } of published) offer(key)
    offer('new')
    expect([flow.pressure.waitingKeys, flow.keyCount]).toEqual([4, 5])
    parts.nowMs = 1000
    for (const entry of published) flow.expire(entry)
    expect([own.entries.valueCount, flow.keyCount]).toEqual([1, 5])
    flow.flush()
    expect([own.entries.valueCount, flow.keyCount]).toEqual([5, 5])
  })

  it('leaves out a key whose deletion waits', () => {
    const { flow, offer } = make()
    flow.write({ key: 'first', value: undefined, deadlineMs: Infinity, bytes: 10 })
    expect([flow.pressure.waitingKeys, flow.keyCount, flow.has('first')]).toEqual([1, 0, false])
    offer('first')
    expect([flow.keyCount, flow.has('first')]).toEqual([1, true])
  })
})

test('pressure is emitted at once when writes begin and cease to wait', () => {
  const { parts, flow, offer } = make()
  const toldBy = (happens: () => void): (number | undefined)[] => {
    parts.effects.length = 0
    happens()
    flow.publishDue()
    return parts.effects.flatMap((effect) => (effect.kind === 'pressure' ? [effect.pressure.waitingKeys] : []))
  }
  expect(toldBy(() => undefined)).toEqual([])
  expect(toldBy(() => offer('second'))).toEqual([1])
  expect(toldBy(() => offer('third'))).toEqual([])
  expect(toldBy(() => flow.flush())).toEqual([0])
})

test('a pull publishes waiting writes until they exceed its window', () => {
  const { own, flow, offer } = make()
  for (const key of 'abcdefgh') offer(key)
  flow.fillWindow(0, 35)
  expect([own.maxVersion, flow.pressure.waitingKeys]).toEqual([4, 5])
  flow.fillWindow(0, 35)
  expect(own.maxVersion).toBe(4)
})

test('all waiting writes are published when no peer pulls any more', () => {
  const { parts, flow, offer } = make()
  offer('second')
  expect(flow.pressure).toMatchObject({ limitPerSecond: 1, waitingKeys: 1 })
  parts.nowMs = flow.nextMs
  flow.publishDue()
  expect([parts.nowMs, flow.pressure]).toMatchObject([10_000, { limitPerSecond: Infinity, waitingKeys: 0 }])
})

test('the wanted rate follows a steady write rate, and falls to 0 when the writes stop', () => {
  const { parts, flow, offer } = make()
  for (; parts.nowMs < 30_000; parts.nowMs += 20) offer(`k${parts.nowMs}`)
  expect(flow.pressure.wantedPerSecond).toBeCloseTo(50, 0)
  parts.nowMs = 90_000
  expect(flow.pressure.wantedPerSecond).toBe(0)
})
