import { RoundTripTimes } from '../../../../../src/gossip/core/state/evidence/round-trip-times.js'
import { measureRoundTrip } from '../../support/round-trips.js'

const after = (...times: readonly number[]): RoundTripTimes => {
  const roundTrips = new RoundTripTimes(250, 2000)
  for (const ms of times) measureRoundTrip(roundTrips, ms)
  return roundTrips
}
const many = (count: number, ms: number): number[] => Array<number>(count).fill(ms)

describe('the ack timeout', () => {
  it('stays at its minimum on a fast network, and before the first sample', () => {
    expect(after().timeoutMs).toBe(250)
    expect(after(...many(30, 20)).timeoutMs).toBe(250)
  })

  it('is twice the longest round trip on a slow network, even if only some peers are distant', () => {
    expect(after(...many(30, 400)).timeoutMs).toBe(800)
    expect(after(...many(10, 20), ...many(8, 400)).timeoutMs).toBe(800)
  })

  it('ignores a few outliers, and forgets a slow start within 24 exchanges', () => {
    expect(after(...many(20, 20), ...many(3, 1900)).timeoutMs).toBe(250)
    expect(after(...many(30, 1900), ...many(21, 20)).timeoutMs).toBe(250)
  })

  it('is at most eight times the exchange timeout', () => {
    expect(after(...many(30, 60_000)).timeoutMs).toBe(16_000)
  })
})

test('medianMs is the median round trip, or 0 if there are no samples', () => {
  expect(after().medianMs).toBe(0)
  expect(after(10, 1000, 20, 30, 5000).medianMs).toBe(30)
})

test('longMs reflects a few busy peers, but is capped when a fault delays some replies', () => {
  expect(after(...many(20, 200), ...many(4, 700)).longMs).toBe(700)
  expect(after(...many(20, 2), ...many(4, 9000)).longMs).toBe(8)
})

describe('after a period of slow round trips,', () => {
  const afterRounds = (count: number, fastReplies = 0): RoundTripTimes => {
    const roundTrips = after(...many(24, 1500))
    for (let round = 0; round < count; round++) roundTrips.round(24)
    for (const ms of many(fastReplies, 2)) measureRoundTrip(roundTrips, ms)
    return roundTrips
  }

  test('the median resets to 0 after 15 rounds without a reply, but the ack timeout stays long', () => {
    expect(afterRounds(15).medianMs).toBe(1500)
    expect(afterRounds(16)).toMatchObject({ medianMs: 0, timeoutMs: 3000 })
  })

  test('a few fast replies determine the median once the slow ones are more than 15 rounds old', () => {
    expect(afterRounds(15, 3).medianMs).toBe(1500)
    expect(afterRounds(16, 3).medianMs).toBe(2)
  })
})

describe('a busy peer', () => {
  const afterBusyRounds = (rounds: number, livePeers: number): RoundTripTimes => {
    const roundTrips = new RoundTripTimes(250, 2000)
    roundTrips.measured(2, 'idle:1')
    for (let round = 0; round < rounds; round++) {
      roundTrips.round(livePeers)
      roundTrips.measured(1500, 'busy:1')
    }
    return roundTrips
  }

  it.each([10, 100])(
    "gets a longer ack timeout without affecting other peers, even if they haven't replied for %i rounds",
    (rounds) => {
      const roundTrips = afterBusyRounds(rounds, 2)
      expect(roundTrips.medianMs).toBe(2)
      expect(roundTrips.timeoutMsAt('idle:1')).toBe(250)
      expect(roundTrips.timeoutMsAt('busy:1')).toBe(3000)
    },
  )

  it("is treated as a slow network if it's the only peer", () => {
    expect(afterBusyRounds(16, 1).medianMs).toBe(1500)
  })

  it("doesn't crowd out other samples with a burst of replies after a hang", () => {
    const roundTrips = after(...many(10, 2))
    for (const ms of many(30, 1500)) roundTrips.measured(ms, 'busy:1')
    expect(roundTrips.timeoutMs).toBe(250)
  })
})

describe("when the node's own timers run late,", () => {
  const afterLags = (...lagsMs: readonly number[]): RoundTripTimes => {
    const roundTrips = after(20)
    for (const ms of lagsMs) {
      roundTrips.round(5)
      roundTrips.lagged(ms)
    }
    return roundTrips
  }

  it.each([
    ["a single pause doesn't affect the timeouts", [0, 60_000, 0], 250, 1000],
    ["short delays don't affect the timeouts", many(10, 30), 250, 1000],
    ['delays in two rounds extend the timeouts, even before any reply is slow', [300, 300], 2400, 2400],
    ['the timeouts stay within twice the exchange timeout', many(10, 60_000), 4000, 4000],
    ['the timeouts return to normal after three rounds without delays', [...many(10, 300), 0, 0, 0], 250, 1000],
  ])('%s', (_, lagsMs, ackMs, indirectMs) => {
    const roundTrips = afterLags(...lagsMs)
    expect([roundTrips.timeoutMsAt('other:1'), roundTrips.indirectTimeoutMs]).toEqual([ackMs, indirectMs])
    expect(roundTrips.timeoutMs).toBe(250) // `drain()` waits this long
  })
})
