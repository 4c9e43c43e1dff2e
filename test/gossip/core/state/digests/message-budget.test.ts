import { VirtualTimeScheduler } from 'rxjs'
import { longestAddress } from '../../../../../src/gossip/core/state/messages/sizes.js'
import { senderOf } from '../../../../../src/gossip/core/state/maps/peer-state.js'
import { stateWith } from '../../support/state.js'

const roomOf = (settings: { readonly maxMessageBytes: number; readonly maxDigestBytes: number }) => {
  const { budget, sizes, own } = stateWith(new VirtualTimeScheduler(), settings)
  return { room: budget, envelope: sizes.envelope('test', senderOf(own), longestAddress) }
}

describe("a digest's byte budget", () => {
  it('is half a message, leaving room for the reply to add deltas', () => {
    const { room, envelope } = roomOf({ maxMessageBytes: 4000, maxDigestBytes: 1_000_000 })
    expect(room.bytes).toBeLessThanOrEqual(4000 - envelope)
    expect(room.digestBytes + (4000 - room.bytes)).toBe(2000)
  })

  it('is capped at `maxDigestBytes`, no matter how large messages can be', () => {
    const { room } = roomOf({ maxMessageBytes: 65_536, maxDigestBytes: 1234 })
    expect(room.digestBytes).toBe(1234)
    expect(room.bytes).toBeGreaterThan(60_000)
  })
})
