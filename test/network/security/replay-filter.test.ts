import fc from 'fast-check'
import { generateKey, readKey } from '../../../src/network/security/key.js'
import { ReplayFilter, ReplayWindow } from '../../../src/network/security/replay-filter.js'
import { counterAt } from '../../../src/network/security/sealed-frame.js'

test('a replay window accepts each of up to 33 counters once, in any order', () => {
  fc.assert(
    fc.property(fc.uniqueArray(fc.integer({ min: 1, max: 10_000 }), { maxLength: 33, size: 'max' }), (counters) => {
      const window = new ReplayWindow(0)
      expect(counters.every((counter) => window.tryAccept(counter))).toBe(true)
      expect(counters.some((counter) => window.tryAccept(counter))).toBe(false)
      expect(window.latest).toBe(Math.max(0, ...counters))
    }),
  )
})

test.each([
  ['accepts', 32, true],
  ['refuses', 33, false],
])('a replay window %s a message that %i others have overtaken', (_, later, isAccepted) => {
  const window = new ReplayWindow(0)
  for (let i = 0; i < later; i++) window.tryAccept(2 + i)
  expect(window.tryAccept(1)).toBe(isAccepted)
})

test('a replay window refuses a replay after 33 later messages', () => {
  const window = new ReplayWindow(0)
  for (let counter = 1; counter <= 34; counter++) expect(window.tryAccept(counter)).toBe(true)
  expect([1, 2, 3].map((counter) => window.tryAccept(counter))).toEqual([false, false, false])
})

test('a full replay filter drops the senders that were silent longest, and still refuses their replays', () => {
  const key = readKey(generateKey())!
  const filter = new ReplayFilter(() => 0, 4)
  const secret = filter.secretOf('', key)
  const accepts = (salt: string, counter: number): boolean =>
    filter.tryAccept({ keyId: key.id, receiverId: '', salt, counter }, key, secret)
  const latest = Object.entries({ a: 40, b: 20, c: 30, d: 1, e: 50 })

  expect(latest.filter(([salt, counter]) => !accepts(salt, counter))).toEqual([])
  expect(latest.map(([salt]) => salt).filter((salt) => filter.secretOf(salt, key) === secret)).toEqual(['a', 'c', 'e'])
  expect(latest.filter(([salt, counter]) => accepts(salt, counter))).toEqual([])
})

describe('a replay filter that has met many senders', () => {
  const [minuteMs, dayMs, startMs] = [60_000, 86_400_000, 1_800_000_000_000]
  const key = readKey(generateKey())!
  const secret = key.secretOf('', 'gossip')

  /** Each sender has sent the numbers 0 and 2, counted from `startMs`. Then a new sender arrives `afterMs` later. */
  const filterAfter = (afterMs: number, senders = 256) => {
    let nowMs = startMs
    const filter = new ReplayFilter(() => nowMs)
    const accepts = (salt: string, number: number, sentMs = startMs): boolean =>
      filter.tryAccept({ keyId: key.id, receiverId: '', salt, counter: counterAt(sentMs) + number }, key, secret)
    for (let i = 0; i < senders; i++) for (const number of [0, 2]) accepts(`old-${i}`, number)
    nowMs += afterMs
    expect(accepts('new', 0, nowMs)).toBe(true)
    const advance = (ms: number) => (nowMs += ms)
    return { accepts, advance, hasSecret: (salt: string) => filter.secretOf(salt, key) === secret }
  }

  it('keeps only the highest number of a sender that has been silent for 10 minutes', () => {
    expect(filterAfter(10 * minuteMs - 1).accepts('old-0', 1)).toBe(true)
    const { accepts, hasSecret } = filterAfter(10 * minuteMs + 1)
    expect([hasSecret('old-0'), hasSecret('new')]).toEqual([false, true])
    expect([0, 1, 2, 3, 3].map((number) => accepts('old-0', number))).toEqual([false, false, false, true, false])
  })

  it('accepts a new sender whose clock is almost a day behind', () => {
    expect(filterAfter(dayMs - 1).accepts('slow', 0)).toBe(true)
  })

  it('drops a sender after a day, and refuses all numbers up to its last one', () => {
    const { accepts } = filterAfter(dayMs + 1)
    expect([accepts('old-0', 2), accepts('slow', 2), accepts('old-1', 3)]).toEqual([false, false, true])
  })

  it('looks for silent senders only every 10 minutes', () => {
    const { accepts, advance, hasSecret } = filterAfter(5 * minuteMs)
    accepts('next', 0, advance(10 * minuteMs - 1))
    expect(hasSecret('old-0')).toBe(true)
    accepts('last', 0, advance(1))
    expect(hasSecret('old-0')).toBe(false)
  })

  it('drops nothing while it knows fewer than 256', () => {
    expect(filterAfter(2 * dayMs, 255).accepts('slow', 0)).toBe(true)
  })
})

test("a replay filter caches the secret of a sender's latest key", () => {
  const filter = new ReplayFilter(() => 0)
  const secrets = [0, 1].map((counter) => {
    const key = readKey(generateKey())!
    const secret = filter.secretOf('0a', key)
    expect(filter.tryAccept({ keyId: key.id, receiverId: '', salt: '0a', counter }, key, secret)).toBe(true)
    expect(filter.secretOf('0a', key)).toBe(secret)
    expect(secret.equals(key.secretOf('0a', 'gossip'))).toBe(true)
    return secret.export()
  })
  expect(secrets[0]).not.toEqual(secrets[1])
})
