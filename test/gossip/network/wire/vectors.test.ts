import * as E from 'fp-ts/lib/Either.js'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { WireError } from '../../../../src/gossip/core/state/messages/frames.js'
import type { Message } from '../../../../src/gossip/core/state/messages/message.js'
import { jsonCodec } from '../../../../src/gossip/network/wire/codec.js'
import { jsonSizes } from '../../../../src/gossip/network/wire/peer-state.js'

interface Vectors {
  readonly maxMessageBytes: number
  readonly accepted: readonly Accepted[]
  readonly tolerated: readonly Accepted[]
  readonly refused: readonly { readonly name: string; readonly text: string; readonly error: WireError }[]
}

interface Accepted {
  readonly name: string
  readonly text: string
  /** The decoded message, except that `remainingMs` uses null for Infinity and entries omit `bytes`. */
  readonly message: Message
}

const file = join(__dirname, 'vectors', 'wire-v1.json')
const vectors = JSON.parse(readFileSync(file, 'utf8')) as Vectors
const codec = jsonCodec(vectors.maxMessageBytes)

const completed = (message: Message): Message => {
  if (!('deltas' in message)) return message
  const deltas = message.deltas.map((delta) => ({
    ...delta,
    entries: delta.entries.map((entry) => ({
      ...entry,
      remainingMs: (entry.remainingMs as number | null) ?? Infinity,
      bytes: jsonSizes.entry(entry.key, entry.value),
    })),
  }))
  return { ...message, deltas }
}

describe('wire format v1 test vectors', () => {
  it.each(vectors.accepted.map((vector) => [vector.name, vector] as const))('accepted: %s', (_, { text, message }) => {
    expect(codec.decode(text)).toEqual(E.right(completed(message)))
    expect(codec.encode(completed(message))).toBe(text)
  })

  it.each(vectors.tolerated.map((vector) => [vector.name, vector] as const))(
    'tolerated: %s',
    (_, { text, message }) => {
      expect(codec.decode(text)).toEqual(E.right(completed(message)))
      expect(codec.encode(completed(message))).not.toBe(text)
    },
  )

  it.each(vectors.refused.map((vector) => [vector.name, vector] as const))('refused: %s', (_, { text, error }) => {
    expect(codec.decode(text)).toEqual(E.left(error))
  })

  it('have unique names', () => {
    const names = [...vectors.accepted, ...vectors.tolerated, ...vectors.refused].map(({ name }) => name)
    expect(new Set(names).size).toBe(names.length)
  })
})
