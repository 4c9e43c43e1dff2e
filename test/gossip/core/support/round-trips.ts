import type { RoundTripTimes } from '../../../../src/gossip/core/state/evidence/round-trip-times.js'

let replies = 0

/** Records a round trip of the network as a whole: each comes from another peer. */
export const measureRoundTrip = (roundTrips: RoundTripTimes, ms: number): void => {
  replies += 1
  roundTrips.measured(ms, `peer-${replies}:1`)
}

/** Makes the timers of a node this late in two rounds, so that it counts as overloaded. */
export const lagTwice = (roundTrips: RoundTripTimes, lagMs: number): void => {
  roundTrips.lagged(lagMs)
  roundTrips.round(16)
  roundTrips.lagged(lagMs)
}
