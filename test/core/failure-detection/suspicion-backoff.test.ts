import { SuspicionBackoff } from '../../../src/core/failure-detection/suspicions.js'

/** The length in rounds of a backoff that begins at the given time. */
const roundsOf = (backoff: SuspicionBackoff, fromMs: number): number => {
  backoff.begin('p', fromMs)
  let rounds = 0
  while (backoff.isActive('p', fromMs + rounds * 1000)) rounds += 1
  return rounds
}

test('the backoff doubles with each refuted suspicion, up to a minute', () => {
  const backoff = new SuspicionBackoff(1000)
  const lengths: number[] = []
  for (let nowMs = 0; lengths.length < 5; nowMs += 1000 * lengths.at(-1)!) lengths.push(roundsOf(backoff, nowMs))
  expect(lengths).toEqual([8, 16, 32, 64, 64])
})

test('the backoff resets when the peer answers this node', () => {
  const backoff = new SuspicionBackoff(1000)
  roundsOf(backoff, 0)
  backoff.begin('p', 8000)
  backoff.end('p')
  expect(backoff.isActive('p', 8000)).toBe(false)
  expect(roundsOf(backoff, 9000)).toBe(8)
})

test('each peer has its own backoff', () => {
  const backoff = new SuspicionBackoff(1000)
  backoff.begin('p', 0)
  expect([backoff.isActive('p', 1), backoff.isActive('q', 1)]).toEqual([true, false])
})
