import { z } from 'zod'
import type { SharedMap } from '../../../src/features/shared-map/index.js'
import { MapDeployment } from './support.js'

const maxMapBytes = 100_000

/** Writes until the map is full, and returns how many values fit. */
const fill = (write: (key: string) => void, prefix = 'a'): number => {
  let count = 0
  expect(() => {
    for (; count < 10_000; count++) write(`${prefix}${1000 + count}`)
  }).toThrow('the map is full')
  return count
}

const mapWith = (schema?: z.ZodType): SharedMap => new MapDeployment().join('a', { maxMapBytes, schema })

describe('maxMapBytes', () => {
  it("counts a schema's output only if it differs from the JSON", () => {
    const pair = z.tuple([z.number(), z.number()])
    const schemas = [undefined, z.object({ pair }), z.object({ pair: pair.transform((items) => items.toReversed()) })]
    const [plain, copied, changed] = schemas.map(mapWith).map((map) => fill((key) => map.set(key, { pair: [1, 2] })))
    expect(copied).toBe(plain)
    expect(changed).toBeLessThan(0.7 * plain!)
  })

  it('lets a full map with decoded copies replace its values, and frees the copies with their keys', () => {
    const map = mapWith(z.object({ at: z.number().transform((ms) => new Date(ms)) }))
    const count = fill((key) => map.set(key, { at: 1 }))
    for (let i = 0; i < count; i++) map.set(`a${1000 + i}`, { at: 2 })
    expect(() => map.set('a1000', { at: 3 })).not.toThrow()
    for (let i = 0; i < count; i++) map.delete(`a${1000 + i}`)
    expect(fill((key) => map.set(key, { at: 1 }), 'b')).toBeGreaterThan(count / 2)
  })

  it("stops counting a value's alarm when it expires, and lets a full map renew its values", () => {
    const deployment = new MapDeployment()
    const map = deployment.join('a', { maxMapBytes })
    const write = (key: string) => map.set(key, true, { ttlMs: 1000 })
    const count = fill(write)
    write('a1000')
    deployment.cluster.advanceBy(2000)
    expect(fill(write, 'b') / count).toBeCloseTo(0.4, 1)
  })
})

describe("a shared map's reads", () => {
  it.each<[string, z.ZodType, unknown]>([
    ['key order', z.any().transform(() => ({ b: 2, a: 1 })), ['b', 'a']],
    ['undefined fields', z.any().transform(() => ({ a: 1, b: 2, c: undefined })), ['a', 'b', 'c']],
  ])("keep the schema's %s", (_, schema, keys) => {
    const map = mapWith(schema)
    map.set('key', { a: 1, b: 2 })
    expect(Object.keys(map.get('key') as object)).toEqual(keys)
  })

  it('return the same object after an equal value is written', () => {
    const map = mapWith()
    map.set('key', { a: [1] })
    const first = map.get('key')
    map.set('key', { a: [1] })
    expect(map.get('key')).toBe(first)
  })
})
