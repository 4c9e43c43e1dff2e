import { longestAddress, MessageBudget, RowList } from '../../../src/core/state/digests/message-budget.js'
import { senderOf } from '../../../src/core/state/maps/peer-state.js'
import { jsonSizes } from '../../../src/network/wire/sizes.js'
import { Parts } from '../support/context.js'
import { row } from '../support/make.js'

const roomOf = (settings: { readonly maxMessageBytes: number; readonly maxDigestBytes: number }) => {
  const { context, own } = new Parts(settings)
  return { room: new MessageBudget(context, own), envelope: jsonSizes.envelope('test', senderOf(own), longestAddress) }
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

const bytes = jsonSizes.row(row())

describe('rows of a message', () => {
  it('are added all or not at all by `addWhole`', () => {
    const list = new RowList(jsonSizes)
    expect(list.addWhole([row(), row()], 2 * bytes - 1)).toBe(false)
    expect([list.rows.length, list.bytes]).toEqual([0, 0])
    expect(list.addWhole([row(), row()], 2 * bytes)).toBe(true)
    expect([list.rows.length, list.bytes]).toEqual([2, 2 * bytes])
  })

  it('do not fit into an exhausted budget, even if the list is empty', () => {
    const list = new RowList(jsonSizes)
    expect([0, -1].map((budget) => list.addWhole([], budget))).toEqual([true, false])
    list.add(row(), bytes)
    expect(list.addWhole([], bytes - 1)).toBe(false)
  })
})
