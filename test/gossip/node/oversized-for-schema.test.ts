import { ValueError } from 'grapevine-rx'
import { createMessages } from 'grapevine-rx/messages'
import { createPresence } from 'grapevine-rx/presence'
import { createSharedMap } from 'grapevine-rx/shared-map'
import { SimulatedCluster } from 'grapevine-rx/testing'
import * as t from 'io-ts'
import { z } from 'zod'

/** 27 objects that expand to 134 million when they're copied. */
const tree = Array.from({ length: 27 }).reduce<object>((child) => ({ left: child, right: child }), {})
const rows = new Array<number>(600_000)

const setWith = (schema: z.ZodType | t.Mixed, value: unknown): unknown => {
  const gossip = new SimulatedCluster().start('a', { options: { schema: { key: schema } } })
  gossip.set('key', value)
  return gossip.get('key')
}

describe('a value that is far too large', () => {
  const seen: unknown[] = []
  const schema = z.unknown().refine((value) => seen.push(value))
  const start = () => new SimulatedCluster().start('a')

  test.each<[string, () => unknown]>([
    ['set', () => setWith(schema, tree)],
    ['a shared map', () => createSharedMap(start(), 'map', { schema }).set('key', rows)],
    ['presence', () => createPresence(start(), { schema }).track('room', 'ada', { rows })],
    [
      'a message',
      () => createMessages(start(), { schema: { rows: schema }, maxPayloadBytes: 4096 }).broadcast('rows', rows),
    ],
  ])('is refused by %s before the schema copies it', (_, write) => {
    expect(write).toThrow(ValueError)
    expect(write).toThrow(/too large|at least \d+ bytes/)
    expect(seen.filter((value) => typeof value === 'object')).toHaveLength(0)
  })
})

describe('a schema can still strip', () => {
  const cyclic: Record<string, unknown> = { rows: new Array(10_000) }
  cyclic['self'] = cyclic
  const unreadable = Object.defineProperty({}, 'lazy', { enumerable: true, get: () => JSON.parse('') as unknown })

  test.each<[string, unknown]>([
    ['a field that is much larger than the limit', new Array(100_000)],
    ['a large buffer', Buffer.alloc(1_000_000)],
    ['a cycle', cyclic],
    ['a getter that throws', unreadable],
  ])('%s', (_, extra) => expect(setWith(z.object({ id: z.number() }), { id: 1, extra })).toEqual({ id: 1 }))
})

test.each([
  ['Zod', z.object({ id: z.number() })],
  ['io-ts', t.strict({ id: t.number })],
])("set doesn't call a getter in a field that %s strips", (_, schema) => {
  const load = jest.fn()
  const author = Object.defineProperty({}, 'posts', { enumerable: true, get: load })
  expect(setWith(schema, { id: 1, author })).toEqual({ id: 1 })
  expect(load).not.toHaveBeenCalled()
})

describe('an io-ts codec', () => {
  test('can encode a huge class instance as a small value', () => {
    class Grid {
      readonly cells: boolean[]
      constructor(size: number) {
        this.cells = new Array<boolean>(size).fill(false)
      }
    }
    const grid = new t.Type<Grid, number>(
      'Grid',
      (value) => value instanceof Grid,
      (size) => t.success(new Grid(size as number)),
      ({ cells }) => cells.length,
    )
    const stored = setWith(t.type({ grid }), { grid: new Grid(600_000) }) as { grid: Grid }
    expect(stored.grid.cells).toHaveLength(600_000)
  })

  test("doesn't get to copy a value that is far too large", () => {
    const encode = jest.fn((value: unknown) => value)
    const copying = new t.Type('Copying', t.unknown.is, t.success, encode)
    expect(() => setWith(copying, tree)).toThrow(/at least \d+ bytes/)
    expect(encode).not.toHaveBeenCalled()
  })

  test("doesn't list the errors in an invalid value that is far too large", () => {
    expect(() =>
      setWith(
        t.array(t.string),
        Array.from(rows, () => 0),
      ),
    ).toThrow(/at least \d+ bytes/)
  })

  test("that returns its input doesn't cost an extra pass over the value", () => {
    const ownKeys = jest.fn(Reflect.ownKeys)
    setWith(t.type({ id: t.number }), new Proxy({ id: 1 }, { ownKeys }))
    // Only the stored copy lists the keys.
    expect(ownKeys).toHaveBeenCalledTimes(1)
  })
})
