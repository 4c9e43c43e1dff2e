import { createDecipheriv } from 'node:crypto'
import fc from 'fast-check'
import { type Either, isLeft, isRight, left } from 'fp-ts/lib/Either.js'
import type { Codec, Encoded, WireError } from '../../../src/core/protocol/codec.js'
import type { Message, RefusalMessage } from '../../../src/core/protocol/message.js'
import { ClusterKey, generateKey, readKey } from '../../../src/network/security/key.js'
import { idOf, Keyring, type ListedKey } from '../../../src/network/security/keyring.js'
import {
  counterAt,
  MessageCounter,
  noReceiver,
  readFrame,
  sealBytes,
} from '../../../src/network/security/sealed-frame.js'
import { plainCodec } from '../../../src/network/security/plain-codec.js'
import { SealingCodec } from '../../../src/network/security/sealing-codec.js'
import { jsonCodec } from '../../../src/network/wire/codec.js'
import { message as anyMessage } from '../wire/arbitraries.js'

const json = jsonCodec()
const [key, otherKey] = [readKey(generateKey())!, readKey(generateKey())!]

const nowMs = 1_790_000_000_000

/** The codec of a process that starts at that time. */
const codecOf = (keys: readonly [ListedKey, ...ListedKey[]] = [key], wallMs = nowMs, self = sender): SealingCodec => {
  const codec = new SealingCodec(json, new Keyring(keys), () => wallMs)
  codec.encode(digest(0, self))
  return codec
}

const bytesOf = (encoded: Encoded): Buffer => Buffer.from(encoded)
const faultOf = (decoded: Either<WireError, Message>): string => (isLeft(decoded) ? decoded.left.kind : 'accepted')

const address = { host: '10.0.0.7', port: 9000 }
const sender = { name: 'p', address, generation: 1 }
const envelope = { cluster: 'test', sender, receiver: sender }
const digest = (exchange: number, from = sender): Message => ({
  ...envelope,
  sender: from,
  type: 'digest',
  exchange,
  to: 'q:1',
  complete: true,
  rows: [],
})
const refusalFor = (reason: RefusalMessage['reason']): Message => ({
  ...envelope,
  type: 'refusal',
  reason,
  expected: '',
  received: '',
})
const answerTo = (asked: Either<WireError, Message>): Message => {
  if (isLeft(asked) || asked.right.type !== 'digest') throw new Error('no digest')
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
  test('arrive as they were sent, and are 49 bytes longer', () => {
    fc.assert(
      fc.property(anyMessage, (message) => {
        const sealed = codecOf().encode({ ...message, receiver: sender })
        const text = json.encode(message)
        expect(codecOf().decode(sealed)).toEqual(json.decode(text))
        expect(sealed.length - Buffer.byteLength(text)).toBe(49)
      }),
      { numRuns: 50 },
    )
  })

  test('are refused after any change of any byte', () => {
    const receiver = codecOf()
    const sealed = bytesOf(codecOf().encode(digest(1)))
    for (let i = 0; i < sealed.length; i++) {
      const changed = Buffer.from(sealed)
      changed[i] = (changed[i] as number) ^ (1 << (i % 8))
      expect(isLeft(receiver.decode(changed))).toBe(true)
    }
    expect(isRight(receiver.decode(sealed))).toBe(true)
  })

  test('never make decode throw, whatever arrives', () => {
    const receiver = codecOf()
    fc.assert(
      fc.property(fc.constantFrom(0xe1, 0xe2, 0x7b), fc.uint8Array({ maxLength: 80 }), (first, rest) => {
        expect(isLeft(receiver.decode(Buffer.from([first, ...rest])))).toBe(true)
      }),
    )
  })

  test('of another protocol version are recognized as such', () => {
    const future = new SealingCodec({ ...json, encode: () => '{"v":2,"t":"digest"}' }, new Keyring([key]), () => nowMs)
    expect(faultOf(codecOf().decode(future.encode(digest(1))))).toBe('unknown-version')
  })

  test('reach a node under its latest generation, also if an older message left after the change', () => {
    const [node, peer] = [codecOf(), codecOf()]
    const asked = peer.decode(node.encode(digest(2, { ...sender, generation: 2 })))
    node.encode(digest(1))
    expect(faultOf(node.decode(peer.encode(answerTo(asked))))).toBe('accepted')
  })

  test('are accepted only once', () => {
    const receiver = codecOf()
    const sealed = codecOf().encode(digest(1))
    expect([receiver.decode(sealed), receiver.decode(sealed)].map(faultOf)).toEqual(['accepted', 'possible-replay'])
  })
})

describe.each([
  ['a later generation', { ...sender, generation: 2 }],
  ['another node', { ...sender, name: 'q' }],
])('%s', (_, other) => {
  test.each([-1000, 1000])('refuses every kind of message with a clock that is off by %i ms', (offsetMs) => {
    fc.assert(
      fc.property(anyMessage, fc.constantFrom(sender, undefined), (message, receiver) => {
        fc.pre(message.type !== 'refusal' || !['protocol-version', 'certificate'].includes(message.reason))
        const recorded = codecOf().encode({ ...message, receiver })
        expect(faultOf(codecOf([key], nowMs + offsetMs, other).decode(recorded))).toBe('possible-replay')
      }),
      { numRuns: 30 },
    )
  })

  test('starts one handshake for a digest, however often it arrives', () => {
    const [recorded, receiver] = [codecOf().encode(digest(1)), codecOf([key], nowMs, other)]
    expect(receiver.decode(recorded)).toHaveProperty('left.misaddressed.digest.exchange', 1)
    expect(receiver.decode(recorded)).not.toHaveProperty('left.misaddressed')
  })

  test('accepts a delayed message after many recordings of later ones for another receiver', () => {
    const [peer, receiver] = [codecOf(), codecOf([key], nowMs, other)]
    const delayed = peer.encode({ ...digest(1), receiver: other })
    for (let i = 0; i < 100; i++) receiver.decode(peer.encode(digest(i)))
    expect(faultOf(receiver.decode(delayed))).toBe('accepted')
  })
})

test.each(['certificate', 'protocol-version'] as const)('a refusal for the reason %s needs no receiver', (reason) => {
  const refusal = codecOf([key], nowMs - 1000).encode({ ...refusalFor(reason), receiver: undefined })
  expect(faultOf(codecOf().decode(refusal))).toBe('accepted')
})

const codecWith = (listed: ListedKey | undefined): Codec =>
  listed === undefined ? plainCodec(json) : codecOf([listed])

test.each<[string, ListedKey | undefined, ListedKey | undefined, string]>([
  ['another key', key, otherKey, `encrypted with the key ${otherKey.id}, and this node uses ${key.id}`],
  ['no key', key, undefined, `not encrypted, and this node requires the key ${key.id}`],
  ['only "plain"', key, 'plain', `not encrypted, and this node requires the key ${key.id}`],
  ['an unexpected key', undefined, key, `encrypted with the key ${key.id}, and this node has no "encryptionKeys"`],
])('a sender with %s gets a refusal of 9 bytes, and both sides learn both key ids', (_, mine, theirs, why) => {
  const [node, stranger] = [codecWith(mine), codecWith(theirs)]
  const refusal = { reason: 'key', expected: idOf(mine ?? 'plain'), received: idOf(theirs ?? 'plain') } as const
  const refused = node.decode(stranger.encode(digest(1)))
  expect(refused).toEqual(left({ kind: 'other-key', detail: `a message that is ${why}`, refusal }))

  const answer = bytesOf(node.encode({ ...envelope, type: 'refusal', ...refusal }))
  expect(answer.toString('hex')).toBe(`e2${refusal.expected}${refusal.received}`.replace('plain', '00000000'))
  const detail = `this node uses the key ${refusal.received}, that one the key ${refusal.expected}`
  expect(stranger.decode(answer)).toEqual(
    left({ kind: 'refused-key', detail: detail.replace('the key plain', 'no key') }),
  )
})

test.each([undefined, 'plain' as const])('a node with the key %p sends and accepts plain text', (listed) => {
  const codec = codecWith(listed)
  for (const message of [digest(1), refusalFor('cluster')]) {
    const text = json.encode(message)
    expect(codec.encode(message)).toBe(text)
    expect([codec.decode(text), codec.decode(Buffer.from(text))].map(faultOf)).toEqual(['accepted', 'accepted'])
  }
})

test('each kind of invalid input is refused with its own explanation', () => {
  const receiver = codecOf()
  const sealed = bytesOf(codecOf().encode(digest(1)))
  expect(faultOf(receiver.decode(new Uint8Array(sealed)))).toBe('accepted')
  const errors: [Encoded, WireError['kind'], string][] = [
    [sealed, 'possible-replay', 'arrived before'],
    [codecOf().encode({ ...refusalFor('cluster'), receiver: undefined }), 'possible-replay', 'is not for this'],
    [sealed.subarray(0, sealBytes), 'forged', 'changed on the way'],
    [sealed.subarray(0, sealBytes - 1), 'wrong-shape', `of ${sealBytes - 1} bytes`],
    [Buffer.of(0xe2, 0), 'wrong-shape', '2 bytes'],
  ]
  for (const [input, kind, detail] of errors) {
    expect(receiver.decode(input)).toEqual(left({ kind, detail: expect.stringContaining(detail) as string }))
  }
})

test('two processes with the same key, name and clock encrypt the same message differently', () => {
  const [one, other] = [codecOf(), codecOf()].map((codec) => bytesOf(codec.encode(digest(1))).subarray(-32))
  expect(one).not.toEqual(other)
})

test('during a key rotation, sender and receiver derive each secret once, and replays stay refused', () => {
  const keyring = new Keyring([key])
  const [node, peer] = [new SealingCodec(json, keyring, () => nowMs), codecOf([key, otherKey])]
  const derive = jest.spyOn(ClusterKey.prototype, 'secretOf')
  const sent = [key, key, otherKey, otherKey].map((first) => {
    keyring.keys = [first]
    return node.encode(digest(1))
  })
  expect(sent.map(peer.decode).map(faultOf)).toEqual(Array(4).fill('accepted'))
  expect(derive).toHaveBeenCalledTimes(4)
  expect(sent.map(peer.decode).map(faultOf)).toEqual(Array(4).fill('possible-replay'))
  derive.mockRestore()
})

test('a node that has sent nothing yet treats a digest as misaddressed, and learns when it was sent', () => {
  const silent = new SealingCodec(json, new Keyring([key]), () => 0)
  expect(silent.decode(codecOf().encode(digest(1)))).toHaveProperty('left.misaddressed.sentWallMs', nowMs)
})

test('a message for an unknown receiver has zeros as its receiver id', () => {
  const sealed = codecOf().encode({ ...digest(1), receiver: undefined })
  expect(readFrame(bytesOf(sealed))?.receiverId).toBe(noReceiver)
  expect(noReceiver).toBe('0000000000')
})

describe('the message counter', () => {
  test('skips the used values in a process that was restored from a snapshot', () => {
    const [before, restored] = [new MessageCounter(), new MessageCounter()]
    for (let i = 0; i < 100; i++) before.next(nowMs)
    expect(restored.next(nowMs + 1)).toBeGreaterThan(before.next(nowMs))
    expect(counterAt(nowMs + 1) - counterAt(nowMs)).toBe(1024)
  })

  test.each([-1, nowMs, 1e20])('keeps rising while the clock stands at %d', (wallMs) => {
    const counter = new MessageCounter()
    const first = counter.next(wallMs)
    expect(counter.next(wallMs) - first).toBe(1)
  })
})

test('an encrypting codec has the size limit of the codec that it wraps', () => {
  expect(codecOf().maxMessageBytes).toBe(json.maxMessageBytes)
})

test('an encrypted message is AES-256-GCM under the secret of its salt, and its nonce ends the header', () => {
  const frame = bytesOf(codecOf().encode(digest(1)))
  const secret = key.secretOf(frame.toString('hex', 5, 21), 'gossip')
  const decipher = createDecipheriv('aes-256-gcm', secret, frame.subarray(21, 33)).setAuthTag(frame.subarray(-16))
  const text = Buffer.concat([decipher.update(frame.subarray(33, -16)), decipher.final()]).toString()
  expect(json.decode(text)).toMatchObject({ right: { type: 'digest', exchange: 1 } })
})
