import fc from 'fast-check'
import { SortedMap } from '../../src/lib/sorted-map.js'

describe('SortedMap', () => {
  test('every version equals a sorted copy of a Map with the same changes', () => {
    const changes = fc.array(fc.tuple(fc.nat(40).map(String), fc.option(fc.nat(), { freq: 3 })), { size: 'medium' })
    fc.assert(
      fc.property(changes, (list) => {
        const model = new Map<string, number>()
        let sorted = SortedMap.empty<number>()
        const versions = list.map(([key, value]) => {
          sorted = value === null ? sorted.without(key) : sorted.with(key, value)
          if (value === null) model.delete(key)
          else model.set(key, value)
          return { sorted, entries: [...model].sort(([x], [y]) => (x < y ? -1 : 1)), seven: model.get('7') }
        })
        return versions.every(
          ({ sorted, entries, seven }) =>
            String([...sorted]) === String(entries) && sorted.size === entries.length && sorted.get('7') === seven,
        )
      }),
      { numRuns: 500 },
    )
  })

  test.each([1, -1])('20,000 keys in order %i do not overflow the stack, because the tree stays balanced', (step) => {
    let sorted = SortedMap.empty<number>()
    for (let i = 0; i < 20_000; i++) sorted = sorted.with(String(500_000 + step * i), i)
    expect(sorted.size).toBe(20_000)
  })
})
