import fc from 'fast-check'
import { isLeft, isRight, type Either } from 'fp-ts/lib/Either.js'
import type { Encoded, WireError } from '../../src/core/messages/codec.js'
import type { Message } from '../../src/core/messages/message.js'
import { generateKey, readKey } from '../../src/security/key.js'
import type { ListedKey } from '../../src/security/key-list.js'
import { Keyring } from '../../src/security/keyring.js'
import { counterAt, MessageCounter } from '../../src/security/message-counter.js'
import { plainCodec } from '../../src/security/plain-codec.js'
import { ReplayWindow } from '../../src/security/replay-window.js'
import { SealingCodec } from '../../src/security/sealing-codec.js'
import { readFrame } from '../../src/security/sealed-frame.js'
import { jsonCodec } from '../../src/wire/codec.js'
import { message as anyMessage, wideBounds } from '../wire/arbitraries.js'

const json = jsonCodec(wideBounds)
const [key, otherKey] = [readKey(generateKey())!, readKey(generateKey())!]

const nowMs = 1_790_000_000_000

/** The codec of a run that starts at that time. */
const run = (keys: readonly [ListedKey, ...ListedKey[]] = [key], wallMs = nowMs): SealingCodec =>
  new SealingCodec(json, new Keyring(keys), () => wallMs)

const bytesOf = (encoded: Encoded): Buffer => Buffer.from(encoded)
const faultOf = (decoded: Either<WireError, Message>): string => (isLeft(decoded) ? decoded.left.kind : 'accepted')

const address = { host: '10.0.0.7', port: 9000 }
const sender = { name: 'p', address, generation: 1 }
const envelope = { cluster: 'test', sender }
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
  test('arrive as they were sent, and are 25 bytes longer', () => {
    fc.assert(
      fc.property(anyMessage, (message) => {
        const sealed = run().encode(message)
        const text = json.encode(message)
        expect(run().decode(sealed)).toEqual(json.decode(text))
        expect(sealed.length - Buffer.byteLength(text)).toBe(25)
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
      fc.property(fc.constantFrom(0xe1, 0xe2, 0xe3, 0x7b), fc.uint8Array({ maxLength: 80 }), (first, rest) => {
        expect(isLeft(receiver.decode(Buffer.from([first, ...rest])))).toBe(true)
      }),
    )
  })

  test('of another protocol version are recognized as such', () => {
    const future = new SealingCodec({ ...json, encode: () => '{"v":2,"c":"test"}' }, new Keyring([key]), () => nowMs)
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
    expect([receiver.decode(sealed), receiver.decode(sealed)].map(faultOf)).toEqual(['accepted', 'repeated'])
  })
})

describe('a recording', () => {
  const recorder = run([key], nowMs)
  const recorded = recorder.encode(question(1))

  test('has no effect on a node that started later', () => {
    const restarted = run([key], nowMs + 1000)
    expect(faultOf(restarted.decode(recorded))).toBe('stale')
  })

  test('of a run that has spoken since is refused for good', () => {
    const restarted = run([key], nowMs + 1000)
    const asked = run([key], nowMs).decode(restarted.encode(question(1)))
    expect(faultOf(restarted.decode(recorder.encode(answerTo(asked))))).toBe('accepted')
    expect(faultOf(restarted.decode(recorded))).toBe('repeated')
  })

  test.each([
    ['a later run', { ...sender, generation: 2 }],
    ['another node', { ...sender, name: 'q' }],
  ])('of an answer does not decrypt in %s, whatever its clock and its exchange numbers', (_, other) => {
    const answer = recorder.encode(answerTo(run().decode(run().encode(question(1)))))
    const receiver = run([key], nowMs - 1000)
    receiver.encode(question(1, other))
    expect(faultOf(receiver.decode(answer))).toBe('repeated')
  })

  test('cannot gain or lose its receiver by a change of the first byte', () => {
    const marked = (mark: number, encoded: Encoded): Buffer => bytesOf(encoded).fill(mark, 0, 1)
    const restarted = run([key], nowMs + 1000)
    expect(faultOf(restarted.decode(marked(0xe3, recorded)))).toBe('repeated')
    const answer = recorder.encode(answerTo(run().decode(restarted.encode(question(1)))))
    expect(faultOf(restarted.decode(marked(0xe3, recorded)))).toBe('repeated')
    expect(faultOf(run().decode(marked(0xe1, answer)))).toBe('forged')
  })
})

test('a node whose clock is behind is believed once it answers a question', () => {
  const node = run([key], nowMs)
  const behind = run([key], nowMs - 3_600_000)
  const first = node.decode(behind.encode(question(1)))
  expect(first).toMatchObject({ left: { kind: 'stale', sender: address } })
  const answer = answerTo(behind.decode(node.encode(question(1))))
  expect(node.decode(behind.encode(answer))).toMatchObject({ right: { type: 'reply', exchange: 1 } })
  expect(faultOf(node.decode(behind.encode(question(2))))).toBe('accepted')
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
  test('rise over a million messages and steps of the clock', () => {
    let wallMs = nowMs
    const counter = new MessageCounter()
    let last = -1
    for (let i = 0; i < 1_000_000; i++) {
      if (i % 1000 === 0) wallMs += ((i * 7919) % 20_000) - 9_000
      const next = counter.next(wallMs)
      if (next <= last) throw new Error(`${next} after ${last}`)
      last = next
    }
    expect(last).toBeLessThan(Number.MAX_SAFE_INTEGER)
  })

  test('each pair of secret and number is used once, whatever happens to keys and clock', () => {
    const event = fc.oneof(
      fc.record({ key: fc.constantFrom(key, otherKey) }),
      fc.record({ stepMs: fc.integer({ min: -(10 ** 9), max: 10 ** 9 }) }),
      fc.record({ messages: fc.integer({ min: 1, max: 20 }) }),
    )
    fc.assert(
      fc.property(fc.array(event, { maxLength: 30 }), (events) => {
        let wallMs = nowMs
        const ring = new Keyring([key])
        const codec = new SealingCodec(json, ring, () => wallMs)
        const used = new Set<string>()
        let sent = 0
        for (const happened of events) {
          if ('key' in happened) ring.keys = [happened.key]
          else if ('stepMs' in happened) wallMs += happened.stepMs
          else {
            for (let i = 0; i < happened.messages; i++, sent++) {
              const { keyId, runId, counter } = readFrame(bytesOf(codec.encode(question(1))))!
              used.add(`${keyId} ${runId} ${counter}`)
            }
          }
        }
        expect(used.size).toBe(sent)
      }),
      { numRuns: 30 },
    )
  })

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
