import { Congestion } from '../../src/core/state/peers/congestion.js'
import { Window } from '../../src/core/replication/window.js'

describe('flow control (Scuttlebutt, section 4): the window of a sender', () => {
  const makeWindow = (): Window => new Window(250, 65_536)

  it('doubles with each full answer that is quick, up to the size of a message', () => {
    const window = makeWindow()
    const next = (): number => (window.measured(window.bytes, 100), window.bytes)
    expect([next(), next(), next()]).toEqual([32_768, 65_536, 65_536])
  })

  it('grows after a short answer only as far as that answer proves the bandwidth', () => {
    const window = makeWindow()
    const next = (delayMs: number): number => (window.measured(2000, delayMs), window.bytes)
    expect([40, 25, 1].map(next)).toEqual([16_384, 80 * 250 + 1024, 2 * (80 * 250 + 1024)])
  })

  it('shrinks to what a slow link carries within the target delay', () => {
    const window = makeWindow()
    for (let i = 0; i < 3; i++) window.measured(window.bytes, window.bytes / 20) // 20 bytes per millisecond
    expect(window.bytes).toBe(20 * 250 + 1024)
  })

  it('converges on the window of another sender that shares the link', () => {
    const windows = [makeWindow(), makeWindow()] as const
    windows[0].measured(16_384, 1)
    windows[1].measured(16_384, 10_000)
    for (let i = 0; i < 40; i++) {
      const delayMs = (windows[0].bytes + windows[1].bytes) / 50
      for (const window of windows) window.measured(window.bytes, delayMs)
    }
    expect(windows[0].bytes / windows[1].bytes).toBeCloseTo(1, 1)
  })
})

describe('flow control (Scuttlebutt, section 4): congestion', () => {
  /** A peer that pulls 50 writes at each of these times, and is left behind each time. */
  const pulling = (...timesMs: readonly number[]): Congestion => {
    const congestion = new Congestion({ roundIntervalMs: 1000, exchangeTimeoutMs: 2000 })
    for (const nowMs of timesMs) congestion.pulled(50, true, nowMs)
    return congestion
  }

  it('begins when a peer has pulled for a round without catching up, and lasts until the peer is silent', () => {
    expect(pulling(0, 250, 500, 750).untilMs).toBe(-Infinity)
    expect(pulling(0, 250, 500, 750, 1000)).toMatchObject({ untilMs: 3000, writesPerSecond: 200 })
  })

  it('ends as soon as the peer has caught up', () => {
    const congestion = pulling(0, 250, 500, 750, 1000)
    congestion.pulled(3, false, 1001)
    expect(congestion.untilMs).toBe(-Infinity)
  })

  it('does not begin because a process has stalled between two pulls', () => {
    expect(pulling(0, 1, 1500, 1501).untilMs).toBe(-Infinity)
    expect(pulling(0, 1, 9000, 9001).untilMs).toBe(-Infinity)
  })
})
