import * as fc from 'fast-check'
import { SortedMap } from '../../src/lib/sorted-map.js'

describe('SortedMap', () => {
  test('matches a sorted Map at every version, for any sequence of changes', async () => {
    const changes = fc.array(fc.tuple(fc.nat(40).map(String), fc.option(fc.nat(), { freq: 3 })), { size: 'medium' })
    await fc.assert(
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

  test.each([0, 1, 32, 33, 1024, 1025, 1057])(
    'built from %i entries behaves like one that had them inserted one by one',
    (size) => {
      const entries = new Map(Array.from({ length: size }, (_, i) => [String(i), i]))
      const inserted = [...entries].reduce((map, entry) => map.with(...entry), SortedMap.empty<number>())
      const changed = (first: SortedMap<number>) =>
        [...entries].reduce((map, [key, i]) => (i % 3 ? map.without(key) : map.with(`${key}+`, i)), first.with('', 0))
      const built = SortedMap.from(entries)
      expect([...changed(built)]).toEqual([...changed(inserted)])
      expect([built.size, ...built]).toEqual([size, ...inserted])
      expect([...entries].every(([key, i]) => built.get(key) === i)).toBe(true)
      expect(built === SortedMap.empty()).toBe(size === 0)
    },
  )

  test('matches a Map while a multi-level tree grows, shrinks and grows again', async () => {
    const phase = fc.tuple(fc.boolean(), fc.nat(3000), fc.nat(3000), fc.constantFrom(1, -1, 7, 1009))
    await fc.assert(
      fc.property(fc.array(phase, { minLength: 4 }), (phases) => {
        const model = new Map<string, number>()
        let sorted = SortedMap.empty<number>()
        for (const [isAdding, first, count, step] of phases) {
          const before = sorted
          const entriesBefore = String([...sorted])
          for (let i = 0; i < count; i++) {
            const key = String(13_000 + ((first + i * step) % 3000))
            sorted = isAdding ? sorted.with(key, i) : sorted.without(key)
            if (isAdding) model.set(key, i)
            else model.delete(key)
          }
          const changed = [...new Set([...before.keys(), ...model.keys()])].filter(
            (key) => before.get(key) !== model.get(key),
          )
          expect(String(SortedMap.changedKeys(before, sorted))).toBe(String(changed.sort()))
          expect(String([...sorted])).toBe(String([...model].sort(([x], [y]) => (x < y ? -1 : 1))))
          expect([sorted.size, [...model].every(([key, i]) => sorted.get(key) === i)]).toEqual([model.size, true])
          expect(String([...before])).toBe(entriesBefore)
        }
      }),
      { numRuns: 30 },
    )
  })
})
