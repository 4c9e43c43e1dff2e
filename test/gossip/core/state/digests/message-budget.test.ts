import { VirtualTimeScheduler } from 'rxjs'
import { longestAddress } from '../../../../../src/gossip/core/state/messages/codec.js'
import { senderOf } from '../../../../../src/gossip/core/state/maps/peer-state.js'
import { stateWith } from '../../support/state.js'

const roomOf = (settings: { readonly maxMessageBytes: number; readonly maxDigestBytes: number }) => {
  const { budget, sizes, own } = stateWith(new VirtualTimeScheduler(), settings)
  return { room: budget, envelope: sizes.envelope('test', senderOf(own), longestAddress) }
}

describe('the budget of a digest', () => {
  it('is half of a message, so that the reply can add deltas', () => {
    const { room, envelope } = roomOf({ maxMessageBytes: 4000, maxDigestBytes: 1_000_000 })
    expect(room.bytes).toBeLessThanOrEqual(4000 - envelope)
    expect(room.digestBytes + (4000 - room.bytes)).toBe(2000)
  })

  it('is no more than `maxDigestBytes`, however long messages may be', () => {
    const { room } = roomOf({ maxMessageBytes: 65_536, maxDigestBytes: 1234 })
    expect(room.digestBytes).toBe(1234)
    expect(room.bytes).toBeGreaterThan(60_000)
  })
})
