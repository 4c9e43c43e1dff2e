import { VirtualTimeScheduler } from 'rxjs'
import { stateOn } from '../../support/state.js'

/** Creates a write throttle that has published one write and will queue any further ones. */
const make = () => {
  const clock = new VirtualTimeScheduler()
  const { own, writes: flow, journal } = stateOn(clock)
  const offer = (key: string) => flow.write({ key, value: 2, deadlineMs: Infinity, bytes: 10 })
  offer('first')
  flow.limitPerSecond = 1
  return { clock, journal, own, flow, offer }
}

test('queued writes are released round-robin across the application and namespaces, in order within each', () => {
  const { own, flow, offer } = make()
  for (const key of ['\0big/1', '\0big/2', '\0big/3', '\0small/1', 'a', 'b']) offer(key)
  flow.release()
  const published = [...own.entries].map(({ key }) => key.replace('\0', ''))
  expect(published).toEqual(['first', 'big/1', 'small/1', 'a', 'big/2', 'b', 'big/3'])
})

test("a new write doesn't overtake writes that are still queued after the limit is lifted", () => {
  const { own, flow, offer } = make()
  for (const key of 'abc') offer(key)
  expect(flow.release(1)).toBe(true)
  offer('d')
  expect(flow.release(3)).toBe(false)
  expect([...own.entries].map(({ key }) => key)).toEqual(['first', 'a', 'b', 'c', 'd'])
})

test('a write that expires in the queue emits an own-update, even though nothing is published', () => {
  const { clock, journal, flow } = make()
  flow.write({ key: 'lease', value: 1, deadlineMs: 1000, bytes: 10 })
  clock.frame = 1000
  flow.release()
  expect(journal.take()).toContainEqual({ kind: 'own-update', key: 'lease', isSet: false })
})

// A reader that has caught up with everything published sees no backlog, so it wouldn't hold the old value.
test('a queued renewal is published 900 ms before the old deadline, when readers start asking for it', () => {
  const { clock, own, flow, offer } = make()
  flow.publish({ key: 'lease', value: 1, deadlineMs: 3000, bytes: 10 })
  offer('earlier')
  flow.write({ key: 'lease', value: 1, deadlineMs: 6000, bytes: 10 })
  const deadlineAt = (frame: number) => {
    clock.frame = frame
    flow.publishUrgent(10)
    return own.entries.get('lease')?.deadlineMs
  }
  expect(flow.urgentMs).toBe(2100)
  expect([deadlineAt(2099), deadlineAt(2100)]).toEqual([3000, 6000])
})

test('pressure is emitted immediately when writes start queuing and when the queue empties', () => {
  const { journal, flow, offer } = make()
  const toldBy = (happens: () => void): (number | undefined)[] => {
    happens()
    return journal.take().flatMap((effect) => (effect.kind === 'pressure' ? [effect.pressure.waitingKeys] : []))
  }
  expect(toldBy(() => undefined)).toEqual([])
  expect(toldBy(() => offer('second'))).toEqual([1])
  expect(toldBy(() => offer('third'))).toEqual([])
  expect(toldBy(() => flow.release())).toEqual([0])
})

test("fillWindow publishes queued writes until they overflow the pull's window", () => {
  const { own, flow, offer } = make()
  for (const key of 'abcdefgh') offer(key)
  flow.fillWindow(0, 35)
  expect([own.maxVersion, flow.pressure.waitingKeys]).toEqual([4, 5])
  flow.fillWindow(0, 35)
  expect(own.maxVersion).toBe(4)
})

test('wantedPerSecond tracks a steady write rate, and drops to 0 when the writes stop', () => {
  const { clock, flow, offer } = make()
  for (; clock.frame < 30_000; clock.frame += 20) offer(`k${clock.frame}`)
  expect(flow.pressure.wantedPerSecond).toBeCloseTo(50, 0)
  clock.frame = 90_000
  expect(flow.pressure.wantedPerSecond).toBe(0)
})
