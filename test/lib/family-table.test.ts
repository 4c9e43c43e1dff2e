import * as fc from 'fast-check'
import { FamilyTable } from '../../src/lib/family-table.js'

type Source = ReadonlyMap<string, number>

/** The schema rejects 0. */
const newTable = () =>
  new FamilyTable<Source>({
    entriesOf: (source) => [...source].map(([key, value]) => ({ key, value })),
    jsonOf: (source, key) => source.get(key),
    decode: (_source, _key, json) => (json === 0 ? undefined : json),
  })

const listOf = (values: Iterable<[string, ReadonlyMap<string, unknown>]>) =>
  Array.from(values, ([key, byMember]) => [key, [...byMember]])

const expectedOf = (sources: ReadonlyMap<string, Source>) => {
  const keys = new Set([...sources.values()].flatMap((source) => [...source.keys()]))
  const valuesOf = (key: string) =>
    [...sources.keys()]
      .sort()
      .flatMap((member) => (sources.get(member)!.get(key) ? [[member, sources.get(member)!.get(key)]] : []))
  return [...keys]
    .sort()
    .map((key) => [key, valuesOf(key)] as const)
    .filter(([, values]) => values.length > 0)
}

test('FamilyTable matches its members as they come, go and restart, and only replaces the maps that change', async () => {
  const key = fc.string({ unit: fc.constantFrom('\0', 'a', 'b', '\uffff'), maxLength: 5 }).map((rest) => `k:${rest}`)
  const sourceOf = (maxLength: number) =>
    fc.array(fc.tuple(key, fc.nat(2)), { maxLength, size: 'max' }).map((entries): Source => new Map(entries))
  const change = fc.tuple(fc.constantFrom('x', 'y', 'z'), fc.option(fc.oneof(sourceOf(2), sourceOf(100)), { freq: 3 }))
  await fc.assert(
    fc.property(fc.array(fc.array(change, { maxLength: 3 })), (steps) => {
      const table = newTable()
      const sources = new Map<string, Source>()
      for (const changes of steps) {
        const before = table.values
        for (const [member, source] of changes) {
          if (source === null) sources.delete(member)
          else sources.set(member, source)
        }
        table.setMembers(new Map(sources))
        const after = table.values
        expect(JSON.stringify(listOf(after))).toBe(JSON.stringify(expectedOf(sources)))
        expect(after === before).toBe(String(listOf(after)) === String(listOf(before)))
        const unchanged = [...after].filter(
          ([key, values]) => String([...values]) === String([...(before.get(key) ?? [])]),
        )
        expect(unchanged.every(([key, values]) => before.get(key) === values)).toBe(true)
      }
    }),
    { numRuns: 40 },
  )
})

test('FamilyTable keeps its identity when a member whose values were all rejected leaves', () => {
  const table = newTable()
  const valid = new Map([['k', 1]])
  table.setMembers(
    new Map([
      ['x', valid],
      ['y', new Map([['k', 0]])],
    ]),
  )
  const before = table.values
  table.setMembers(new Map([['x', valid]]))
  expect(table.values).toBe(before)
})
