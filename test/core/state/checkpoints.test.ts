import { Checkpoints } from '../../../src/core/state/checkpoints.js'

const spanMs = 100

/** Checkpoints of a map with one write every 10 ms, from `fromMs` on. */
const steady = (untilMs: number, fromMs = 10): { checkpoints: Checkpoints; version: number } => {
  const checkpoints = new Checkpoints(0, 0)
  let version = 0
  for (let ms = fromMs; ms <= untilMs; ms += 10) checkpoints.advance(version, version++, ms, spanMs)
  return { checkpoints, version }
}

/** The version up to which a map counts as old, some time after each delta. */
const oldAfter = (
  metAt: number,
  deltas: readonly { version: number; senderMax: number; atMs: number; lookMs: number }[],
): number[] => {
  const checkpoints = new Checkpoints(metAt, 0)
  return deltas.map(({ version, senderMax, atMs, lookMs }) => {
    checkpoints.advance(version, senderMax, atMs, spanMs)
    return checkpoints.versionBefore(version + 1, lookMs, spanMs)
  })
}

describe('checkpoints', () => {
  it('count everything from before the introduction as old', () => {
    expect(oldAfter(50, [{ version: 10, senderMax: 50, atMs: 20, lookMs: 30 }])).toEqual([50])
    const copiedForLong = [
      { version: 30, senderMax: 50, atMs: 250, lookMs: 260 },
      { version: 31, senderMax: 50, atMs: 360, lookMs: 450 },
    ]
    expect(oldAfter(50, copiedForLong)).toEqual([50, 50])
  })

  it('count versions that another node reports in the first span as old', () => {
    const told = [
      { version: 5, senderMax: 50, atMs: 99, lookMs: 99 },
      { version: 8, senderMax: 70, atMs: 101, lookMs: 101 },
    ]
    expect(oldAfter(5, told)).toEqual([50, 50])
  })

  it.each([250, 500, 777, 1000])('return the version of one to two spans ago, at %i', (ms) => {
    const { checkpoints, version } = steady(ms)
    const reached = checkpoints.versionBefore(version, ms, spanMs)
    expect(reached).toBeLessThanOrEqual((ms - spanMs) / 10)
    expect(reached).toBeGreaterThanOrEqual((ms - 3 * spanMs) / 10)
  })

  it('count a long-unchanged map as old, and later writes as recent', () => {
    const { checkpoints, version } = steady(500)
    expect(checkpoints.versionBefore(version, 800, spanMs)).toBe(version)
    checkpoints.advance(version, version, 800, spanMs)
    expect(checkpoints.versionBefore(version + 1, 800, spanMs)).toBe(version)
    checkpoints.advance(version + 1, version + 2, 810, spanMs)
    expect(checkpoints.versionBefore(version + 2, 820, spanMs)).toBe(version)
  })

  it('count all versions of the sender as old after a long time without changes', () => {
    const { checkpoints, version } = steady(500)
    checkpoints.advance(version, version + 100, 800, spanMs)
    expect(checkpoints.versionBefore(version + 20, 810, spanMs)).toBe(version + 100)
    checkpoints.advance(version + 20, version + 110, 820, spanMs)
    expect(checkpoints.versionBefore(version + 110, 830, spanMs)).toBe(version + 100)
  })

  it.each([
    [399, 28],
    [400, 30],
  ])('of a map that last changed at 300 ms count, at %i ms, versions up to %i as old', (ms, reached) => {
    const { checkpoints, version } = steady(300)
    expect(checkpoints.versionBefore(version, ms, spanMs)).toBe(reached)
  })
})
