import * as t from 'io-ts'
import { z } from 'zod'
import { valueCodecOf } from '../../../src/gossip/node/contract/schema.js'
import { ConfigError, createGossip } from '../../../src/gossip/index.js'

test.each<[string, object]>([
  ['t.type', t.type({ load: t.number })],
  ['t.partial', t.partial({ load: t.number })],
  ['t.number', t.number],
  ['z.object', z.object({ load: z.number() })],
])('createGossip rejects a %s as the whole schema, and explains what to pass instead', (_, validator) => {
  const create = () => createGossip({ cluster: 'test', schema: validator as never })
  expect(create).toThrow(ConfigError)
  expect(create).toThrow(/a validator for each key.* pass its \.props/)
})

test("a t.type's props or a z.object's shape works as a node's schema", () => {
  for (const schema of [t.type({ load: t.number }).props, z.object({ load: z.number() }).shape]) {
    const gossip = createGossip({ cluster: 'test', schema })
    gossip.set('load', 1)
    expect(gossip.get('load')).toBe(1)
    expect(() => gossip.get('name' as never)).toThrow('(it has "load")')
  }
})

describe('an io-ts validation error', () => {
  const owner = t.type({ mail: t.string })

  test.each<[string, t.Mixed, object, string]>([
    ['an object', t.type({ owner }), { owner: { mail: 1 } }, 'owner.mail'],
    ['an array', t.array(owner), [{ mail: '' }, { mail: 1 }], '1.mail'],
    ['a union', t.type({ owner: t.union([t.null, owner]) }), { owner: { mail: 1 } }, 'owner.mail'],
    ['an intersection', t.intersection([t.partial({ id: t.string }), owner]), { mail: 1 }, 'mail'],
  ])('names the invalid field in %s', (_, codec, value, path) => {
    const { encode, decode } = valueCodecOf(codec)
    expect(() => encode(value)).toThrow(`the schema expects string at "${path}", not 1`)
    expect(() => decode(value as never)).toThrow(`expected string at "${path}"`)
  })

  test("doesn't blame a valid field that hasn't been encoded yet", () => {
    const parse: t.Validate<unknown, number> = (text, context) =>
      typeof text === 'string' ? t.success(Number(text)) : t.failure(text, context)
    const { encode } = valueCodecOf(t.type({ id: new t.Type('id', t.number.is, parse, String), mail: t.string }))
    expect(() => encode({ id: 1, mail: 1 })).toThrow('at "mail"')
  })
})

describe('an io-ts record', () => {
  const byNumber = t.record(t.number, t.number)
  const lags = { 0: 12 }

  test.each<[string, t.Mixed, unknown]>([
    ['at the top level', byNumber, lags],
    ['with literal keys', t.record(t.union([t.literal(0), t.literal(1)]), t.number), lags],
    ['in a strict object', t.strict({ lags: t.readonly(byNumber) }), { lags }],
    ['in arrays', t.array(t.readonlyArray(byNumber)), [[{}, lags]]],
    ['in a tuple', t.tuple([t.string, byNumber]), ['a', lags]],
    ['in a union', t.union([t.null, byNumber]), lags],
    ['in an intersection', t.intersection([t.type({}), t.partial({ lags: byNumber })]), { lags }],
    ['in a recursive record', t.recursion('Lags', () => t.record(t.string, byNumber)), { lags }],
  ])('makes set throw if encoding would drop one of its keys (%s)', (_, codec, value) => {
    const gossip = createGossip({ cluster: 'test', schema: { lags: codec } })
    expect(() => gossip.set('lags', value)).toThrow(/would drop the key "0".*use t\.record\(t\.string/)
    expect(gossip.get('lags')).toBeUndefined()
  })

  test('can strip properties from its values as long as it keeps its keys', () => {
    const { encode } = valueCodecOf(t.record(t.string, t.strict({ lag: t.number })))
    expect(encode({ 0: { lag: 12, secret: 1 } })).toEqual({ 0: { lag: 12 } })
  })
})
