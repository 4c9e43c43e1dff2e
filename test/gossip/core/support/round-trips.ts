import type { RoundTripTimes } from '../../../../src/gossip/core/state/evidence/round-trip-times.js'

let replies = 0

/**
 * Records a round trip from a new peer each time, so that the samples describe the network rather than one slow peer.
 */
export const measureRoundTrip = (roundTrips: RoundTripTimes, ms: number): void => {
  replies += 1
  roundTrips.measured(ms, `peer-${replies}:1`)
}

/** Records that the node's timers ran `lagMs` late in two consecutive rounds, so that it counts as overloaded. */
export const lagTwice = (roundTrips: RoundTripTimes, lagMs: number): void => {
  roundTrips.lagged(lagMs)
  roundTrips.round(16)
  roundTrips.lagged(lagMs)
}
