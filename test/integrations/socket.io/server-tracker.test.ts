import { Positions } from '../../../src/integrations/socket.io/positions.js'
import { ServerTracker } from '../../../src/integrations/socket.io/server-tracker.js'

const b = { peer: 'b', generation: 1, sender: 'BBBBBBBB' }

/** A server that has received event 2 of `b`. */
const start = () => {
  const positions = new Positions(() => 0)
  const tracker = new ServerTracker(positions, () => 0)
  const onLoss = jest.fn()
  tracker.losses$.subscribe(onLoss)
  tracker.startServing()
  positions.advance('BBBBBBBB2')
  return { tracker, onLoss }
}

test.each([
  ['whose last event has arrived', 0, { lastId: 'BBBBBBBB2', ageMs: 0 }],
  ['whose last event has not arrived', 1, { lastId: 'BBBBBBBB3', ageMs: 0 }],
  ['whose last event is unknown', 1, { ageMs: 0 }],
  ['that left before this one served', 0, { lastId: 'BBBBBBBB3', ageMs: 1 }],
])('two reports about a departed server %s cause %i losses', (_, losses, departure) => {
  const { tracker, onLoss } = start()
  tracker.recordGone(b, { hasFailed: true })
  tracker.recordDeparture({ ...b, ...departure })
  tracker.recordDeparture({ ...b, ...departure })
  expect([onLoss.mock.calls.length, tracker.missing]).toEqual([losses, []])
})

test('an event after the leave announcement is a loss if only another server has received it', () => {
  const { tracker, onLoss } = start()
  tracker.recordSync(b, true)
  tracker.recordDeparture({ ...b, lastId: 'BBBBBBBB3', ageMs: 0 })
  tracker.recordGone(b, { hasFailed: false })
  expect(onLoss).not.toHaveBeenCalled()
  tracker.recordDeparture({ ...b, lastId: 'BBBBBBBB3', ageMs: 0 })
  expect(onLoss).toHaveBeenCalledTimes(1)
})

test('a server that fails while it leaves is awaited, until another server has stopped waiting for it', () => {
  const { tracker } = start()
  tracker.recordSync(b, true)
  tracker.recordGone(b, { hasFailed: true })
  expect(tracker.missing).toMatchObject([{ peer: 'b', waitMs: 20_000 }])
  tracker.recordMissing({ ...b, remainingMs: 45_000, waitMs: 0 })
  expect(tracker.missing).toMatchObject([{ peer: 'b', waitMs: 0 }])
})

test('a departure is passed on for 90 s, and a late report of it causes no loss although its position is forgotten', () => {
  let nowMs = 0
  const positions = new Positions(() => nowMs)
  const tracker = new ServerTracker(positions, () => nowMs)
  const onLoss = jest.fn()
  tracker.losses$.subscribe(onLoss)
  tracker.startServing()
  positions.advance('BBBBBBBB2')
  tracker.recordSync(b, true)
  tracker.recordGone(b, { hasFailed: false })
  const departuresAt = (ms: number): number => {
    nowMs = ms
    tracker.recordSync({ peer: 'c', generation: 1, sender: 'CCCCCCCC' }, false)
    return tracker.departures.length
  }
  expect([89_000, 90_000, 179_000].map(departuresAt)).toEqual([1, 0, 0])
  expect(positions.vector).not.toHaveProperty(b.sender)
  tracker.recordDeparture({ ...b, lastId: 'BBBBBBBB2', ageMs: 89_000 })
  expect([onLoss.mock.calls, tracker.departures]).toEqual([[], []])
})

test('a missing server prevents recoveries for 45 s, and a report of it counts again only after another 45 s', () => {
  let nowMs = 0
  const tracker = new ServerTracker(new Positions(() => nowMs), () => nowMs)
  const isMissingAfterReportAt = (ms: number): boolean => {
    nowMs = ms
    tracker.recordSync({ peer: 'c', generation: 1, sender: 'CCCCCCCC' }, false)
    tracker.recordMissing({ ...b, remainingMs: 1000, waitMs: 0 })
    return tracker.hasMissing
  }
  tracker.recordGone(b, { hasFailed: true })
  expect([44_999, 45_000, 90_000, 90_001].map(isMissingAfterReportAt)).toEqual([true, false, false, true])
})
