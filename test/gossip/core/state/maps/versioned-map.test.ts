import { VersionedMap } from '../../../../../src/gossip/core/state/maps/versioned-map.js'

test('a VersionedMap iterator continues with the current entries if the map is compacted mid-iteration', () => {
  const map = new VersionedMap()
  let version = 0
  const write = (key: string) =>
    map.put({ key, version: ++version, kind: 'set', value: version, deadlineMs: Infinity, bytes: 1 })
  for (const key of ['a', 'b', 'c', 'd']) write(key)
  const entries = map[Symbol.iterator]()
  entries.next()
  for (let i = 0; i < 100; i++) write('b')
  map.drop(map.get('c')!)
  expect(Array.from(entries, ({ key, value }) => [key, value])).toEqual([
    ['d', 4],
    ['b', 104],
  ])
})

test("VersionedMap.put reuses a repeated value's object, without changing the entry that it's given", () => {
  const map = new VersionedMap()
  const lease = (version: number) =>
    Object.freeze({ key: 'a', version, kind: 'set', value: { job: 1 }, deadlineMs: 1000 * version, bytes: 1 } as const)
  const first = lease(1)
  const renewal = lease(2)
  map.put(first)
  const { before, after } = map.put(renewal)
  expect(before).toBe(first)
  expect(after).toEqual(renewal)
  expect(after.value).toBe(first.value)
  expect(map.contains(after)).toBe(true)
})
