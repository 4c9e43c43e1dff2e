import * as fc from 'fast-check'
import {
  farFutureMs,
  generationStartMs,
  isFromFarFuture,
  makeGeneration,
  generationAfter,
} from '../../../../src/gossip/core/state/generation.js'

const nowMs = 1_700_000_000_000

describe('a generation', () => {
  it('combines the start time with ten random bits', () => {
    expect(makeGeneration(nowMs, () => 0)).toBe(nowMs * 1024)
    expect(makeGeneration(nowMs + 0.9, () => 0.9999)).toBe(nowMs * 1024 + 1023)
    expect(generationStartMs(nowMs * 1024 + 1023)).toBe(nowMs)
  })

  it('is never 0, the value reserved for request rows, whatever the clock says', () => {
    expect(makeGeneration(0, () => 0)).toBeGreaterThan(0)
    expect(makeGeneration(-5000, () => 0)).toBeGreaterThan(0)
  })

  it('can be raised above any other generation, and gets new random bits', async () => {
    await fc.assert(
      fc.property(fc.nat(2 ** 40), fc.nat(1023), fc.nat(2 ** 40), (otherMs, bits, wallMs) => {
        const other = Math.max(1, otherMs) * 1024 + bits
        expect(generationAfter(other, wallMs, () => 0)).toBeGreaterThan(other)
      }),
    )
    expect(generationAfter(nowMs * 1024 + 1023, 0, () => 0.5)).toBe((nowMs + 1) * 1024 + 512)
  })

  it("is raised to the current time if that's later than the generation it replaces", () => {
    expect(generationStartMs(generationAfter(1024, nowMs, () => 0))).toBe(nowMs)
  })

  it('counts as far-future if its timestamp is more than 100 years ahead', () => {
    expect(isFromFarFuture((nowMs + farFutureMs) * 1024 + 1023, nowMs)).toBe(false)
    expect(isFromFarFuture((nowMs + farFutureMs + 1) * 1024, nowMs)).toBe(true)
  })
})
