import { Positions } from '../../../src/integrations/socket.io/positions.js'
import { ServerTracker } from '../../../src/integrations/socket.io/server-tracker.js'

const b = { peer: 'b', generation: 1, sender: 'BBBBBBBB' }

/** Creates a tracker for a server that has received server `b`'s events up to number 2. */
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
  ['that left before this one started serving', 0, { lastId: 'BBBBBBBB3', ageMs: 1 }],
])('given two reports of a departed server %s, ServerTracker emits %i loss(es)', (_, losses, departure) => {
  const { tracker, onLoss } = start()
  tracker.recordGone(b, { hasFailed: true })
  tracker.recordDeparture({ ...b, ...departure })
  tracker.recordDeparture({ ...b, ...departure })
  expect([onLoss.mock.calls.length, tracker.missing]).toEqual([losses, []])
})

test("ServerTracker emits a loss if a departed server's last event reached another server but not this one", () => {
  const { tracker, onLoss } = start()
  tracker.recordSync(b, true)
  tracker.recordDeparture({ ...b, lastId: 'BBBBBBBB3', ageMs: 0 })
  tracker.recordGone(b, { hasFailed: false })
  expect(onLoss).not.toHaveBeenCalled()
  tracker.recordDeparture({ ...b, lastId: 'BBBBBBBB3', ageMs: 0 })
  expect(onLoss).toHaveBeenCalledTimes(1)
})

test('if a server fails while leaving, ServerTracker waits for it until another server reports giving up', () => {
  const { tracker } = start()
  tracker.recordSync(b, true)
  tracker.recordGone(b, { hasFailed: true })
  expect(tracker.missing).toMatchObject([{ peer: 'b', waitMs: 20_000 }])
  tracker.recordMissing({ ...b, remainingMs: 45_000, waitMs: 0 })
  expect(tracker.missing).toMatchObject([{ peer: 'b', waitMs: 0 }])
})

test('ServerTracker shares a departure for 90 s, and ignores late reports once it has forgotten the departed server', () => {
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

test('ServerTracker treats a failed server as missing for 45 s, then ignores reports about it for another 45 s', () => {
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
