import { ValueError } from 'grapevine-rx'
import { createMessages } from 'grapevine-rx/messages'
import { createPresence } from 'grapevine-rx/presence'
import { createSharedMap } from 'grapevine-rx/shared-map'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { z } from 'zod'

/** 27 objects that expand to 134 million when they're copied. */
const tree = Array.from({ length: 27 }).reduce<object>((child) => ({ left: child, right: child }), {})
const rows = new Array<number>(600_000)

const setWith = (schema: z.ZodType, value: unknown): unknown => {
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
