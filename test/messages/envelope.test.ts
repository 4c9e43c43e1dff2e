import fc from 'fast-check'
import { box, type Content, encode, envelopesIn, frameOf } from '../../src/messages/envelope.js'

test('a frame carries any text and binary values unchanged', () => {
  const leaf = fc.oneof(
    // Not `fc.string({ unit: 'binary' })`, which takes a second to set up.
    fc.array(fc.oneof(fc.nat(0x7f), fc.nat(0xffff), fc.nat(0x10ffff))).map((codes) => String.fromCodePoint(...codes)),
    fc.uint8Array().map((bytes) => Buffer.from(bytes)),
    fc.constantFrom(null, '\0', '\ud800', 'é'.repeat(10_000)),
  )
  const values = fc.array(fc.oneof(leaf, fc.record({ json: leaf, places: fc.tuple(leaf, leaf) })))
  fc.assert(
    fc.property(values, (sent) => {
      const contents = sent.map((value): Content => ['message', 'topic', box(value)])
      expect(envelopesIn(frameOf(contents.map(encode)))).toEqual(contents)
    }),
  )
})

test('a frame has the documented bytes', () => {
  const frame = frameOf([
    encode(['request', 7, 'price', box(undefined), 500]),
    encode(['next', 3, box(Buffer.from('ab'))]),
  ])
  expect(String(frame)).toBe('[["request",7,"price",[],500],{"json":["next",3,[null]],"places":[[[2,0],2]]}]\0ab')
})

test.each([
  ['no JSON', 'hello'],
  ['no list', '{}'],
  ['a wrong field', '[["message",1,1]]'],
  ['a missing binary part', '[{"json":["message","x",[null]],"places":[[[2,0],5]]}]'],
  ['a binary part outside of the value', '[{"json":["message","x",[{}]],"places":[[[2,0,"constructor"],0]]}]'],
])('a frame with %s is refused', (_, text) => {
  expect(() => envelopesIn(Buffer.from(`${text}\0`))).toThrow()
})
