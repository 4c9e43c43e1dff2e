import type { Delta } from '../../../src/core/protocol/message.js'
import { Lab } from '../../core/support/lab.js'
import { delta } from '../../core/support/make.js'
import { generationAt } from '../../core/support/settings.js'

/** A node with a limit of two peers: one has left, and one is alive. */
const taken = () => {
  const lab = new Lab({ maxPeers: 2 })
  const [a, teller] = [lab.add('a'), lab.add('teller')]
  const tell = (...deltas: readonly Delta[]) => lab.tell(teller, a, ...deltas)
  tell(delta({ name: 'gone' }), delta({ name: 'p' }))
  tell(delta({ name: 'gone', heartbeat: 2, status: 'left', ageMs: 10 }))
  expect(a.statuses).toEqual({ gone: 'left', p: 'alive' })
  return { a, tell }
}

describe('at the limit of peers', () => {
  it('a new peer evicts a departed one', () => {
    const { a, tell } = taken()
    tell(delta({ name: 'q' }))
    expect(a.statuses).toEqual({ p: 'alive', q: 'alive' })
    expect(a.eventsOf('gone')).toEqual(['joined', 'left', 'forgotten'])
  })

  it('a restarted peer evicts none', () => {
    const { a, tell } = taken()
    tell(delta({ name: 'p', generation: generationAt(1000) }))
    expect(a.statuses).toEqual({ gone: 'left', p: 'alive' })
    expect(a.eventsOf('p')).toEqual(['joined', 'restarted'])
  })
})
