import { BoundedMap } from '../../../src/lib/pure/bounded-map.js'

type Insert = (map: BoundedMap<string, string>, key: string) => string

describe.each<[string, Insert]>([
  ['getOrInsert', (map, key) => map.getOrInsert(key, `new ${key}`)],
  ['getOrInsertComputed', (map, key) => map.getOrInsertComputed(key, (missing) => `new ${missing}`)],
])('BoundedMap.%s', (_, insert) => {
  const full = (): BoundedMap<string, string> => new BoundedMap<string, string>(2).set('a', 'old a').set('b', 'old b')

  test('evicts the least recently set key when the map is full', () => {
    const map = full()
    expect(insert(map, 'c')).toBe('new c')
    expect([...map.values()]).toEqual(['old b', 'new c'])
  })

  test('returns an existing value without changing the eviction order', () => {
    const map = full()
    expect(insert(map, 'a')).toBe('old a')
    expect([...map.values()]).toEqual(['old a', 'old b'])
  })
})
