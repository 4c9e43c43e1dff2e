import { Congestion } from '../../../src/gossip/core/state/peers/sent.js'
import { fixedSettings } from '../../../src/gossip/core/state/settings.js'
import { Window } from '../../../src/gossip/core/replication/window.js'

describe("flow control (Scuttlebutt, section 4): a sender's window", () => {
  const makeWindow = (): Window => new Window(fixedSettings)

  it('grows eightfold with each fast, full response, up to 2 MiB', () => {
    const window = makeWindow()
    const next = (): number => {
      window.measured(window.bytes, 10, 0)
      return window.bytes
    }
    expect([next(), next(), next(), next()]).toEqual([131_072, 1_048_576, 2_097_152, 2_097_152])
  })

  it('grows after a small response only as far as the measured bandwidth justifies', () => {
    const window = makeWindow()
    const next = (delayMs: number): number => {
      window.measured(2000, delayMs, 0)
      return window.bytes
    }
    expect([40, 25, 1].map(next)).toEqual([16_384, 80 * 250 + 1024, 8 * (80 * 250 + 1024)])
  })

  it('shrinks to what a slow link can carry within the target delay', () => {
    const window = makeWindow()
    for (let i = 0; i < 3; i++) window.measured(window.bytes, window.bytes / 20, 0) // 20 bytes per millisecond
    expect(window.bytes).toBe(20 * 250 + 1024)
  })

  it('grows on a high-latency link, without mistaking its own queueing delay for latency', () => {
    const window = makeWindow()
    window.measured(window.bytes, 300 + window.bytes / 1000, 300) // 1,000 bytes per millisecond
    for (let i = 0; i < 9; i++) window.measured(window.bytes, 300 + window.bytes / 1000, 300 + window.bytes / 1000)
    expect(window.bytes).toBe(1000 * 250 + 1024)
  })

  it("converges to the same size as another sender's on a shared link", () => {
    const windows = [makeWindow(), makeWindow()] as const
    windows[0].measured(16_384, 1, 0)
    windows[1].measured(16_384, 10_000, 0)
    for (let i = 0; i < 40; i++) {
      const delayMs = (windows[0].bytes + windows[1].bytes) / 50
      for (const window of windows) window.measured(window.bytes, delayMs, 0)
    }
    expect(windows[0].bytes / windows[1].bytes).toBeCloseTo(1, 1)
  })
})

describe('flow control (Scuttlebutt, section 4): congestion', () => {
  /** Simulates a peer that pulls 50 writes at each of the given times, without ever catching up. */
  const pulling = (...timesMs: readonly number[]): Congestion => {
    const congestion = new Congestion({ roundIntervalMs: 1000, exchangeTimeoutMs: 2000 })
    for (const nowMs of timesMs) congestion.pulled(50, true, nowMs)
    return congestion
  }

  it('starts when a peer has pulled for a round without catching up, and lasts until it stops pulling', () => {
    expect(pulling(0, 250, 500, 750).untilMs).toBe(-Infinity)
    expect(pulling(0, 250, 500, 750, 1000)).toMatchObject({ untilMs: 3000, writesPerSecond: 200 })
  })

  it('ends as soon as the peer has caught up', () => {
    const congestion = pulling(0, 250, 500, 750, 1000)
    congestion.pulled(3, false, 1001)
    expect(congestion.untilMs).toBe(-Infinity)
  })

  it("isn't triggered by a process stalling between two pulls", () => {
    expect(pulling(0, 1, 1500, 1501).untilMs).toBe(-Infinity)
    expect(pulling(0, 1, 9000, 9001).untilMs).toBe(-Infinity)
  })
})
