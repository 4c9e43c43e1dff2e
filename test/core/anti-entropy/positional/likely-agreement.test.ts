import { LikelyAgreement } from '../../../../src/core/anti-entropy/positional/versions-fingerprint.js'

describe('agreement with other nodes', () => {
  it('is likely after one round without changes', () => {
    const ground = new LikelyAgreement(1000, 1)
    expect(ground.isLikely(500, 1499)).toBe(false)
    expect(ground.isLikely(500, 1500)).toBe(true)
  })

  it('backs off from one round to eight after disagreements', () => {
    const ground = new LikelyAgreement(1000, 1)
    const waits: number[] = []
    for (let nowMs = 0; waits.length < 6;) {
      ground.disagreed(nowMs)
      const before = nowMs
      while (!ground.isLikely(-Infinity, nowMs)) nowMs += 500
      waits.push(nowMs - before)
    }
    expect(waits).toEqual([1000, 2000, 4000, 8000, 8000, 8000])
  })

  it('resets its backoff after a success', () => {
    const ground = new LikelyAgreement(1000, 1)
    for (let i = 0; i < 5; i++) ground.disagreed(0)
    ground.agreed()
    ground.disagreed(0)
    expect(ground.isLikely(-Infinity, 1000)).toBe(true)
  })
})
