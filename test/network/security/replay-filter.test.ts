import fc from 'fast-check'
import { generateKey, readKey } from '../../../src/network/security/key.js'
import { ReplayFilter, ReplayWindow } from '../../../src/network/security/replay-filter.js'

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
  const filter = new ReplayFilter(4)
  const secret = filter.secretOf('', key)
  const accepts = (salt: string, counter: number): boolean =>
    filter.tryAccept({ keyId: key.id, receiverId: '', salt, counter }, key, secret)
  const latest = Object.entries({ a: 40, b: 20, c: 30, d: 1, e: 50 })

  expect(latest.filter(([salt, counter]) => !accepts(salt, counter))).toEqual([])
  expect(latest.map(([salt]) => salt).filter((salt) => filter.secretOf(salt, key) === secret)).toEqual(['a', 'c', 'e'])
  expect(latest.filter(([salt, counter]) => accepts(salt, counter))).toEqual([])
})

test("a replay filter caches the secret of a sender's latest key", () => {
  const filter = new ReplayFilter()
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
