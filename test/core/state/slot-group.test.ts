import fc from 'fast-check'
import { PeerRecords, SlotGroup } from '../../../src/core/state/peer-records.js'

const members = (group: SlotGroup): number[] => Array.from({ length: group.size }, (_, place) => group.at(place))

test('groups behave like sets', () => {
  const move = fc.record({ slot: fc.nat(40), to: fc.constantFrom(0, 1, undefined) })
  fc.assert(
    fc.property(fc.array(move, { maxLength: 200 }), (moves) => {
      const records = new PeerRecords()
      records.reserve(41)
      const groups = [new SlotGroup(records), new SlotGroup(records)] as const
      const where = new Map<number, 0 | 1>()
      for (const { slot, to } of moves) {
        const from = where.get(slot)
        if (from !== undefined) groups[from].delete(slot)
        where.delete(slot)
        if (to === undefined) continue
        groups[to].add(slot)
        where.set(slot, to)
      }
      for (const group of [0, 1] as const) {
        const expected = [...where].filter(([, at]) => at === group).map(([slot]) => slot)
        expect(new Set(members(groups[group]))).toEqual(new Set(expected))
        expect(groups[group].size).toBe(expected.length)
        for (let slot = 0; slot <= 40; slot++) expect(groups[group].has(slot)).toBe(expected.includes(slot))
      }
    }),
  )
})

test('new slots stay at the end while others are removed', () => {
  const move = fc.oneof(fc.nat(20), fc.constant('look' as const))
  fc.assert(
    fc.property(fc.array(move, { maxLength: 200 }), (moves) => {
      const records = new PeerRecords()
      records.reserve(21)
      const group = new SlotGroup(records)
      const since = new Set<number>()
      for (const slot of moves) {
        if (slot === 'look') {
          const first = group.acceptNew()
          expect(new Set(members(group).slice(first))).toEqual(since)
          since.clear()
        } else if (group.has(slot)) {
          group.delete(slot)
          since.delete(slot)
        } else {
          group.add(slot)
          since.add(slot)
        }
      }
    }),
  )
})
