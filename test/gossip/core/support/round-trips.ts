import type { RoundTripTimes } from '../../../../src/gossip/core/state/evidence/round-trip-times.js'

let replies = 0

/** Records a round trip of the network as a whole: each comes from another peer. */
export const measureRoundTrip = (roundTrips: RoundTripTimes, ms: number): void => {
  replies += 1
  roundTrips.measured(ms, `peer-${replies}:1`)
}
