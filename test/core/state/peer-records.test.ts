import fc from 'fast-check'
import { estimate, field, PeerRecords, SlotGroup } from '../../../src/core/state/peer-records.js'

test('peer records keep every field when their arrays grow', () => {
  const records = new PeerRecords()
  const fields = Object.values(field)
  const estimates = Object.values(estimate)
  const count = 1000
  for (let slot = 0; slot < count; slot++) {
    records.reserve(slot + 1)
    for (const at of fields) records.set(slot, at, slot * 10 + at)
    for (const of of estimates) records.setEstimate(slot, of, slot * 20 + of)
    records.setPlace(slot, count - slot)
    records.setFlags(slot, slot % 256)
  }
  for (let slot = 0; slot < count; slot++) {
    expect(fields.map((at) => records.get(slot, at))).toEqual(fields.map((at) => slot * 10 + at))
    expect(estimates.map((of) => records.getEstimate(slot, of))).toEqual(estimates.map((of) => slot * 20 + of))
    expect([records.place(slot), records.flags(slot)]).toEqual([count - slot, slot % 256])
  }
})

test('peer records store the largest generation exactly', () => {
  const records = new PeerRecords()
  records.reserve(1)
  records.set(0, field.generation, Number.MAX_SAFE_INTEGER)
  expect(records.get(0, field.generation)).toBe(Number.MAX_SAFE_INTEGER)
})

const members = (group: SlotGroup): number[] => Array.from({ length: group.size }, (_, place) => group.at(place))

test('slot groups behave like sets under any sequence of moves', () => {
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

test('a slot group keeps new slots at its end while others are removed', () => {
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
