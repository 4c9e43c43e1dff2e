import * as t from 'io-ts'
import { z } from 'zod'
import { valueCodecOf } from '../../src/api/schema.js'
import { createGossip } from '../../src/index.js'

test('the properties of a t.type or a t.partial are the keys of a node', () => {
  for (const schema of [t.type({ load: t.number }), t.partial({ load: t.number })]) {
    const gossip = createGossip({ cluster: 'test', schema })
    gossip.set('load', 1)
    expect(gossip.get('load')).toBe(1)
    expect(() => gossip.get('name' as never)).toThrow('(it has "load")')
  }
})

test('a node refuses any other single validator as its schema, and says what it needs', () => {
  for (const schema of [t.number, z.object({ load: z.number() })] as never[]) {
    expect(() => createGossip({ cluster: 'test', schema })).toThrow('needs a codec for each key')
  }
})

describe('the error of an io-ts codec names the field', () => {
  const owner = t.type({ mail: t.string })

  test.each<[string, t.Mixed, object, string]>([
    ['an object', t.type({ owner }), { owner: { mail: 1 } }, 'owner.mail'],
    ['an array', t.array(owner), [{ mail: '' }, { mail: 1 }], '1.mail'],
    ['a union', t.type({ owner: t.union([t.null, owner]) }), { owner: { mail: 1 } }, 'owner.mail'],
    ['an intersection', t.intersection([t.partial({ id: t.string }), owner]), { mail: 1 }, 'mail'],
  ])('in %s', (_, codec, value, path) => {
    const { encode, decode } = valueCodecOf(codec)
    expect(() => encode(value)).toThrow(`the schema wants string at "${path}", not 1`)
    expect(() => decode(value as never)).toThrow(`"${path}" is not string`)
  })

  test('and not a valid field that has yet to be encoded', () => {
    const parse: t.Validate<unknown, number> = (text, context) =>
      typeof text === 'string' ? t.success(Number(text)) : t.failure(text, context)
    const { encode } = valueCodecOf(t.type({ id: new t.Type('id', t.number.is, parse, String), mail: t.string }))
    expect(() => encode({ id: 1, mail: 1 })).toThrow('at "mail"')
  })
})
