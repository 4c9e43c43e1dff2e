import { BackPressure } from '../../../../src/core/state/peers/back-pressure.js'

const heldBack = (): BackPressure => new BackPressure(1000)

/** The seconds at which the peer may be offered, if it never fits. */
const offers = (seconds: number): number[] => {
  const held = heldBack()
  const open: number[] = []
  for (let s = 0; s < seconds; s++) {
    if (held.declinedPeers(1000 * s).length > 0) continue
    open.push(s)
    held.decline('a', 1000 * s)
  }
  return open
}

describe('peers whose state did not fit', () => {
  it('are declined for twice as long each time, up to 16 rounds', () => {
    expect(offers(64)).toEqual([0, 1, 3, 7, 15, 31, 47, 63])
  })

  it('are not declined for longer because of deltas in between', () => {
    const held = heldBack()
    for (let ms = 0; ms < 1000; ms += 100) held.decline('a', ms)
    expect([held.declinedPeers(999), held.declinedPeers(1000)]).toEqual([['a'], []])
  })

  it('are no longer declined once their state fits, and their backoff resets', () => {
    const held = heldBack()
    for (const ms of [0, 1000, 3000]) held.decline('a', ms)
    held.accept('a')
    expect(held.declinedPeers(3001)).toEqual([])
    held.decline('a', 4000)
    expect([held.declinedPeers(4999), held.declinedPeers(5000)]).toEqual([['a'], []])
  })

  it('each have their own backoff', () => {
    const held = heldBack()
    held.decline('a', 0)
    held.decline('b', 500)
    expect([held.declinedPeers(600), held.declinedPeers(1100), held.declinedPeers(1500)]).toEqual([
      ['a', 'b'],
      ['b'],
      [],
    ])
  })
})
