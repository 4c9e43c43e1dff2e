import fc from 'fast-check'
import { isLeft, isRight, type Either } from 'fp-ts/lib/Either.js'
import type { Encoded, WireError } from '../../../src/core/protocol/codec.js'
import type { Message } from '../../../src/core/protocol/message.js'
import { generateKey, readKey } from '../../../src/network/security/key.js'
import { Keyring, type ListedKey } from '../../../src/network/security/keyring.js'
import { counterAt, MessageCounter } from '../../../src/network/security/sealed-frame.js'
import { plainCodec } from '../../../src/network/security/plain-codec.js'
import { ReplayWindow } from '../../../src/network/security/replay-filter.js'
import { SealingCodec } from '../../../src/network/security/sealing-codec.js'
import { jsonCodec } from '../../../src/network/wire/codec.js'
import { message as anyMessage } from '../wire/arbitraries.js'

const json = jsonCodec()
const [key, otherKey] = [readKey(generateKey())!, readKey(generateKey())!]

const nowMs = 1_790_000_000_000

/** The codec of a run that starts at that time. */
const run = (keys: readonly [ListedKey, ...ListedKey[]] = [key], wallMs = nowMs, self = sender): SealingCodec => {
  const codec = new SealingCodec(json, new Keyring(keys), () => wallMs)
  codec.encode(question(0, self))
  return codec
}

const bytesOf = (encoded: Encoded): Buffer => Buffer.from(encoded)
const faultOf = (decoded: Either<WireError, Message>): string => (isLeft(decoded) ? decoded.left.kind : 'accepted')

const address = { host: '10.0.0.7', port: 9000 }
const sender = { name: 'p', address, generation: 1 }
const envelope = { cluster: 'test', sender, receiver: sender }
const question = (exchange: number, from = sender): Message => ({
  ...envelope,
  sender: from,
  type: 'digest',
  exchange,
  to: 'q:1',
  complete: true,
  rows: [],
})
const answerTo = (asked: Either<WireError, Message>): Message => {
  if (isLeft(asked) || asked.right.type !== 'digest') throw new Error('no question')
  return {
    ...envelope,
    type: 'reply',
    receiver: asked.right.sender,
    exchange: asked.right.exchange,
    rows: [],
    deltas: [],
  }
}

describe('encrypted messages', () => {
  test('arrive as they were sent, and are 41 bytes longer', () => {
    fc.assert(
      fc.property(anyMessage, (message) => {
        const sealed = run().encode({ ...message, receiver: sender })
        const text = json.encode(message)
        expect(run().decode(sealed)).toEqual(json.decode(text))
        expect(sealed.length - Buffer.byteLength(text)).toBe(41)
      }),
      { numRuns: 50 },
    )
  })

  test('are refused after any change of any byte', () => {
    const receiver = run()
    const sealed = bytesOf(run().encode(question(1)))
    for (let i = 0; i < sealed.length; i++) {
      const changed = Buffer.from(sealed)
      changed[i] = (changed[i] as number) ^ (1 << (i % 8))
      expect(isLeft(receiver.decode(changed))).toBe(true)
    }
    expect(isRight(receiver.decode(sealed))).toBe(true)
  })

  test('never make decode throw, whatever arrives', () => {
    const receiver = run()
    fc.assert(
      fc.property(fc.constantFrom(0xe1, 0xe2, 0x7b), fc.uint8Array({ maxLength: 80 }), (first, rest) => {
        expect(isLeft(receiver.decode(Buffer.from([first, ...rest])))).toBe(true)
      }),
    )
  })

  test('of another protocol version are recognized as such', () => {
    const future = new SealingCodec({ ...json, encode: () => '{"v":2,"t":"digest"}' }, new Keyring([key]), () => nowMs)
    expect(faultOf(run().decode(future.encode(question(1))))).toBe('unknown-version')
  })

  test('reach a node under its latest generation, also if an older message left after the change', () => {
    const [node, peer] = [run(), run()]
    const asked = peer.decode(node.encode(question(2, { ...sender, generation: 2 })))
    node.encode(question(1))
    expect(faultOf(node.decode(peer.encode(answerTo(asked))))).toBe('accepted')
  })

  test('count once', () => {
    const receiver = run()
    const sealed = run().encode(question(1))
    expect([receiver.decode(sealed), receiver.decode(sealed)].map(faultOf)).toEqual(['accepted', 'possible-replay'])
  })
})

describe.each([
  ['a later run', { ...sender, generation: 2 }],
  ['another node', { ...sender, name: 'q' }],
])('%s', (_, other) => {
  test.each([-1000, 1000])('refuses every kind of message with a clock that is off by %i ms', (offsetMs) => {
    fc.assert(
      fc.property(anyMessage, fc.constantFrom(sender, undefined), (message, receiver) => {
        fc.pre(message.type !== 'refusal' || !['protocol-version', 'certificate'].includes(message.reason))
        const recorded = run().encode({ ...message, receiver })
        expect(faultOf(run([key], nowMs + offsetMs, other).decode(recorded))).toBe('possible-replay')
      }),
      { numRuns: 30 },
    )
  })

  test('starts one handshake for a digest, however often it arrives', () => {
    const [recorded, receiver] = [run().encode(question(1)), run([key], nowMs, other)]
    expect(receiver.decode(recorded)).toHaveProperty('left.misaddressed.digest.exchange', 1)
    expect(receiver.decode(recorded)).not.toHaveProperty('left.misaddressed')
  })

  test('accepts a delayed message after many recordings of later ones for somebody else', () => {
    const [peer, receiver] = [run(), run([key], nowMs, other)]
    const delayed = peer.encode({ ...question(1), receiver: other })
    for (let i = 0; i < 100; i++) receiver.decode(peer.encode(question(i)))
    expect(faultOf(receiver.decode(delayed))).toBe('accepted')
  })
})

test('the refusal of a certificate needs no receiver, and arrives from a clock that is behind', () => {
  const refusal = {
    cluster: 'test',
    sender,
    type: 'refusal',
    reason: 'certificate',
    expected: '',
    received: '',
  } as const
  expect(faultOf(run().decode(run([key], nowMs - 1000).encode(refusal)))).toBe('accepted')
})

describe('a message under another key', () => {
  test.each<[string, ListedKey, ListedKey]>([
    ['another key', key, otherKey],
    ['no key', key, 'plain'],
  ])('%s: both sides learn of both keys, and the refusal is shorter than the message', (_, mine, theirs) => {
    const [node, stranger] = [run([mine]), run([theirs])]
    const message = stranger.encode(question(1))
    const refused = node.decode(message)
    const [expected, received] = [mine, theirs].map((one) => (one === 'plain' ? one : one.id)) as [string, string]
    expect(refused).toMatchObject({ left: { kind: 'other-key', refusal: { reason: 'key', expected, received } } })
    if (isRight(refused)) return
    const refusal = node.encode({ ...envelope, type: 'refusal', ...refused.left.refusal! })
    expect(refusal.length).toBe(9)
    expect(refusal.length).toBeLessThan(message.length)
    const heard = stranger.decode(refusal)
    expect(heard).toMatchObject({ left: { kind: 'refused-key' } })
    expect(isLeft(heard) && heard.left.detail).toContain(expected)
  })

  test('a node without keys says so', () => {
    const refused = plainCodec(json).decode(run().encode(question(1)))
    expect(refused).toMatchObject({ left: { refusal: { expected: 'plain', received: key.id } } })
  })
})

describe('numbers of messages', () => {
  test('go on where a process is restored from a snapshot', () => {
    const [before, restored] = [new MessageCounter(), new MessageCounter()]
    for (let i = 0; i < 100; i++) before.next(nowMs)
    expect(restored.next(nowMs + 1)).toBeGreaterThan(before.next(nowMs))
    expect(counterAt(nowMs + 1) - counterAt(nowMs)).toBe(1024)
  })
})

test('a replay window accepts each number once, in any order of up to 32', () => {
  fc.assert(
    fc.property(fc.uniqueArray(fc.integer({ min: 1, max: 10_000 }), { maxLength: 32 }), (counters) => {
      const window = new ReplayWindow(0)
      expect(counters.every((counter) => window.tryAccept(counter))).toBe(true)
      expect(counters.some((counter) => window.tryAccept(counter))).toBe(false)
    }),
  )
})
