import fc from 'fast-check'
import { batchesOf, envelopesIn } from '../../src/messages/batch.js'
import { type Content, encode } from '../../src/messages/envelope.js'
import { Records } from '../../src/messages/records.js'

test('any values arrive unchanged, however the network cuts the stream', () => {
  const leaf = fc.oneof(
    fc.string({ unit: 'binary' }),
    fc.uint8Array().map((bytes) => Buffer.from(bytes)),
    fc.constantFrom(null, '\0', '\ud800', 'é'.repeat(10_000)),
  )
  const values = fc.array(fc.oneof(leaf, fc.record({ json: leaf, places: fc.tuple(leaf, leaf) })))
  fc.assert(
    fc.property(values, fc.integer({ min: 3, max: 5000 }), (sent, chunkBytes) => {
      const contents = sent.map((value): Content => ['message', 'topic', value])
      const records = new Records(undefined)
      records.allowMessages(65_000)
      const stream = Buffer.concat(batchesOf(contents.map(encode)).map((batch) => records.wrap(batch)))
      const received: unknown[] = []
      for (let start = 0; start < stream.length; start += chunkBytes) {
        records.read(stream.subarray(start, start + chunkBytes), (batch) => received.push(...envelopesIn(batch)))
      }
      expect(received).toEqual(contents)
    }),
  )
})

test.each([
  ['no JSON', 'hello'],
  ['no list', '{}'],
  ['an unknown kind', '[["gift"]]'],
  ['a wrong field', '[["message",1,1]]'],
  ['a missing binary part', '[{"json":["message","x",null],"places":[[[2],5]]}]'],
  ['a binary part outside of the value', '[{"json":["message","x",{}],"places":[[[2,"constructor"],0]]}]'],
])('a batch with %s is refused', (_, text) => {
  expect(() => envelopesIn(Buffer.from(`${text}\0`))).toThrow()
})
