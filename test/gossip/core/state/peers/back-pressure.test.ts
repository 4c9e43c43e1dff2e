import { VirtualTimeScheduler } from 'rxjs'
import { set } from '../../support/make.js'
import { meet, stateOn } from '../../support/state.js'

const node = () => {
  const clock = new VirtualTimeScheduler()
  const state = stateOn(clock)
  const a = meet(state, 'a')
  const b = meet(state, 'b')
  const declineAt = (nowMs: number, peer = a): void => {
    clock.frame = nowMs
    peer.decline()
  }
  const declinedAt = (nowMs: number): string[] => {
    clock.frame = nowMs
    return state.peers.declined
  }
  return { state, b, declineAt, declinedAt }
}

describe("peers whose state doesn't fit", () => {
  it('get an exponential backoff, capped at 16 rounds', () => {
    const { declineAt, declinedAt } = node()
    const offeredSeconds: number[] = []
    for (let s = 0; s < 64; s++) {
      if (declinedAt(1000 * s).length > 0) continue
      offeredSeconds.push(s)
      declineAt(1000 * s)
    }
    expect(offeredSeconds).toEqual([0, 1, 3, 7, 15, 31, 47, 63])
  })

  it("don't have their backoff extended by deltas that arrive during it", () => {
    const { declineAt, declinedAt } = node()
    for (let ms = 0; ms < 1000; ms += 100) declineAt(ms)
    expect([999, 1000].map(declinedAt)).toEqual([['a'], []])
  })

  it('are no longer declined once their state fits, and their backoff resets', () => {
    const { state, declineAt, declinedAt } = node()
    for (const ms of [0, 1000, 3000]) declineAt(ms)
    meet(state, 'a', { entries: [set(1, 'k')] })
    expect(declinedAt(3001)).toEqual([])
    declineAt(4000)
    expect([4999, 5000].map(declinedAt)).toEqual([['a'], []])
  })

  it('each have their own backoff', () => {
    const { b, declineAt, declinedAt } = node()
    declineAt(0)
    declineAt(500, b)
    expect([600, 1100, 1500].map(declinedAt)).toEqual([['a', 'b'], ['b'], []])
  })
})
