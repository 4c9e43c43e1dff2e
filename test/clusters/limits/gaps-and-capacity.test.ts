import { Lab } from '../../core/support/lab.js'
import { delta, set } from '../../core/support/make.js'
import type { Delta } from '../../../src/core/protocol/message.js'

const kilobytes = (count: number): string => 'x'.repeat(1000 * count)

/** A node that has room for 8 KB, holds 5 of one who left, and two entries of one who lives. */
const nearlyFull = () => {
  const lab = new Lab({ maxStateBytes: 8000 })
  const [a, teller] = [lab.add('a'), lab.add('teller')]
  const tell = (...deltas: readonly Delta[]) => lab.tell(teller, a, ...deltas)
  tell(delta({ name: 'gone', entries: [set(1, 'k', kilobytes(5))] }))
  tell(delta({ name: 'gone', heartbeat: 2, status: 'left', ageMs: 10, fromVersion: 1 }))
  tell(delta({ name: 'p', entries: [set(1, 'k1'), set(2, 'k2')] }))
  expect(a.statuses).toEqual({ gone: 'left', p: 'alive' })
  return { a, tell }
}

describe('a delta that leaves a gap and would not fit', () => {
  it('evicts no peer', () => {
    const { a, tell } = nearlyFull()
    tell(delta({ name: 'p', fromVersion: 5, entries: [set(6, 'k1', kilobytes(4))] }))
    expect(a.map('p')).toEqual({ k1: 1, k2: 2 })
    expect(a.eventsOf('gone')).toEqual(['joined', 'left'])
    expect(a.map('gone')).toEqual({ k: kilobytes(5) })
  })

  it('causes no diagnostic and no back-pressure', () => {
    const { a, tell } = nearlyFull()
    tell(delta({ name: 'p', fromVersion: 5, entries: [set(6, 'k1', kilobytes(7)), set(7, 'k3', kilobytes(7))] }))
    expect(a.reported('state-full')).toEqual([])
    expect(a.node.peers.backPressure.declinedPeers(0)).toEqual([])
  })
})
