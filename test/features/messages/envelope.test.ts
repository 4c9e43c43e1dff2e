import * as fc from 'fast-check'
import { encode, envelopesIn, frameOf, payloadOf } from '../../../src/features/messages/delivery/frame.js'

test('arbitrary text and binary values survive a round trip through a frame', async () => {
  const leaf = fc.oneof(
    // Avoids `fc.string({ unit: 'binary' })`, which takes a second to set up.
    fc.array(fc.oneof(fc.nat(0x7f), fc.nat(0xffff), fc.nat(0x10ffff))).map((codes) => String.fromCodePoint(...codes)),
    fc.uint8Array().map((bytes) => Buffer.from(bytes)),
    fc.constantFrom(null, '\0', '\ud800', 'é'.repeat(10_000)),
  )
  const values = fc.array(fc.oneof(leaf, fc.record({ fields: leaf, places: fc.tuple(leaf, leaf) })))
  await fc.assert(
    fc.property(values, (sent) => {
      const payloads = sent.map((value) => payloadOf(value))
      const frame = frameOf(
        payloads.map(({ body, binaries }) => encode({ kind: 'message', topic: 'topic', body }, binaries)),
      )
      expect(envelopesIn(frame)).toEqual(sent.map((value) => ({ kind: 'message', topic: 'topic', body: { value } })))
    }),
  )
})

test('a frame matches the documented wire format', () => {
  const frame = frameOf([
    encode({ kind: 'request', id: 7, topic: 'price', body: { headers: { tenant: 'x' } }, timeoutMs: 500 }),
    encode({ kind: 'next', id: 3, body: { value: 'm' } }, { placeholder: 'm', parts: [Buffer.from('ab')] }),
  ])
  expect(String(frame)).toBe(
    '[["request",7,"price",{"headers":{"tenant":"x"}},500],{"fields":["next",3,{"value":"m"}],"placeholder":"m","sizes":[2]}]\0ab',
  )
})

test('frame size stays linear for a deeply nested value with long keys and many binary parts', () => {
  const parts = Array.from({ length: 1000 }, () => Buffer.of(1))
  const value = Array.from({ length: 500 }).reduce((inner) => ({ ['key'.repeat(100)]: inner }), parts)
  const { body, binaries } = payloadOf(value)
  const frame = frameOf([encode({ kind: 'message', topic: 'x', body }, binaries)])
  expect(frame.length).toBeLessThan(500 * 310 + 1000 * 50)
  expect(envelopesIn(frame)).toEqual([{ kind: 'message', topic: 'x', body: { value } }])
})

test.each([
  ['invalid JSON', 'hello'],
  ["a top-level value that isn't an array", '{}'],
  ['a field of the wrong type', '[["message",1,{}]]'],
  ['a non-string header', '[["message","x",{"headers":{"a":1}}]]'],
  ['a missing binary part', '[{"fields":["message","x",{"value":"m"}],"placeholder":"m","sizes":[5]}]'],
  ['a binary part without a size', '[{"fields":["message","x",{"value":"m"}],"placeholder":"m","sizes":[]}]'],
])('a frame with %s is rejected', (_, text) => {
  expect(() => envelopesIn(Buffer.from(`${text}\0`))).toThrow()
})
