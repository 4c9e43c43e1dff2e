import { PauseDetector } from '../../../src/core/failure-detection/local-health.js'

/** A pause detector with one heartbeat per second, the last at the given time. By default no evaluation is due. */
const guardFrom = (nowMs: number) => {
  const guard = new PauseDetector({ heartbeatIntervalMs: 1000, evaluationIntervalMs: 500 }, nowMs)
  return {
    input: (atMs: number, evaluationMs = Infinity) => guard.notice(atMs, evaluationMs, false),
    tick: (atMs: number, evaluationMs = Infinity) => guard.notice(atMs, evaluationMs, true),
  }
}

describe('the pause detector', () => {
  it('sees no pause while timers are punctual', () => {
    const { input, tick } = guardFrom(1000)
    expect([1010, 1500, 1501].map((ms) => input(ms))).toEqual([undefined, undefined, undefined])
    expect([tick(2000), tick(3250), tick(4100, 4000), tick(4250), input(5340)]).toEqual(Array(5).fill(undefined))
  })

  it('measures a pause from the time at which a heartbeat or evaluation was due', () => {
    const { input } = guardFrom(0)
    expect(input(1251)).toEqual({ newMs: 251, pausedMs: 251, lateMs: 0 })
    expect(input(60_000)).toEqual({ newMs: 58_749, pausedMs: 58_749, lateMs: 0 })
    expect(guardFrom(0).input(700, 300)).toEqual({ newMs: 400, pausedMs: 400, lateMs: 0 })
  })

  it('counts from the start', () => {
    expect(guardFrom(10_000).input(13_000)).toMatchObject({ newMs: 2000 })
  })

  it('reports an overdue heartbeat at the next input, and its total delay when it comes', () => {
    const { input, tick } = guardFrom(0)
    const lapses = Array.from({ length: 23 }, (_, i) => input(1000 + 100 * i))
    expect(lapses.slice(0, 3)).toEqual([undefined, undefined, undefined])
    expect(lapses[3]).toEqual({ newMs: 300, pausedMs: 0, lateMs: 0 })
    expect(lapses.slice(4)).toEqual(Array(19).fill({ newMs: 100, pausedMs: 0, lateMs: 0 }))
    expect(tick(3300)).toEqual({ newMs: 100, pausedMs: 0, lateMs: 2300 })
    expect(tick(4300)).toBeUndefined()
  })

  it('reports an overdue evaluation in the same way', () => {
    const { input, tick } = guardFrom(0)
    expect(input(400, 250)).toBeUndefined()
    expect(input(600, 250)).toEqual({ newMs: 350, pausedMs: 0, lateMs: 0 })
    expect(tick(900, 250)).toEqual({ newMs: 300, pausedMs: 300, lateMs: 350 })
  })

  it('counts no time twice', () => {
    const { input, tick } = guardFrom(0)
    expect(tick(10_000)).toEqual({ newMs: 9000, pausedMs: 9000, lateMs: 0 })
    expect(input(13_000)).toEqual({ newMs: 2000, pausedMs: 2000, lateMs: 0 })
    expect(tick(13_100)).toEqual({ newMs: 100, pausedMs: 0, lateMs: 100 })
    expect(tick(13_200, 11_000)).toEqual({ newMs: 100, pausedMs: 0, lateMs: 100 })
    expect(tick(14_200)).toBeUndefined()
  })
})
