import { VirtualTimeScheduler } from 'rxjs'
import { stateOn } from '../../support/state.js'

/** A write throttle that has published one write, and lets the next ones wait. */
const make = () => {
  const clock = new VirtualTimeScheduler()
  const { own, writes: flow, journal } = stateOn(clock)
  const set = (key: string, deadlineMs = Infinity) => own.set({ key, value: 1, deadlineMs, bytes: 10 }, clock.frame)
  const offer = (key: string) => flow.write({ key, value: 2, deadlineMs: Infinity, bytes: 10 })
  offer('first')
  flow.limitTo(1)
  return { clock, journal, own, flow, set, offer }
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
    const { clock, own, flow, set, offer } = make()
    const published = ['a', 'b', 'c'].map((key) => set(key, 1000)!)
    for (const { key } of published) offer(key)
    offer('new')
    expect([flow.pressure.waitingKeys, flow.keyCount]).toEqual([4, 5])
    clock.frame = 1000
    for (const entry of published) flow.expire(entry)
    expect([own.entries.valueCount, flow.keyCount]).toEqual([1, 5])
    flow.limitTo(Infinity)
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
  const { journal, flow, offer } = make()
  const toldBy = (happens: () => void): (number | undefined)[] => {
    happens()
    return journal.take().flatMap((effect) => (effect.kind === 'pressure' ? [effect.pressure.waitingKeys] : []))
  }
  expect(toldBy(() => undefined)).toEqual([])
  expect(toldBy(() => offer('second'))).toEqual([1])
  expect(toldBy(() => offer('third'))).toEqual([])
  expect(toldBy(() => flow.limitTo(Infinity))).toEqual([0])
})

test('a pull publishes waiting writes until they exceed its window', () => {
  const { own, flow, offer } = make()
  for (const key of 'abcdefgh') offer(key)
  flow.fillWindow(0, 35)
  expect([own.maxVersion, flow.pressure.waitingKeys]).toEqual([4, 5])
  flow.fillWindow(0, 35)
  expect(own.maxVersion).toBe(4)
})

test('the wanted rate follows a steady write rate, and falls to 0 when the writes stop', () => {
  const { clock, flow, offer } = make()
  for (; clock.frame < 30_000; clock.frame += 20) offer(`k${clock.frame}`)
  expect(flow.pressure.wantedPerSecond).toBeCloseTo(50, 0)
  clock.frame = 90_000
  expect(flow.pressure.wantedPerSecond).toBe(0)
})
