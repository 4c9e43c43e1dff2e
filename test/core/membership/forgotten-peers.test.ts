import { ForgottenPeers } from '../../../src/core/membership/forgotten-peers.js'
import { addressOf } from '../support/make.js'

const life = (name: string, generation = 5, heartbeat = 10) => ({
  name,
  address: addressOf(name),
  generation,
  heartbeat,
})

const covering = (forgotten: ForgottenPeers, name: string, generation = 5, heartbeat = 10) =>
  forgotten.lastKnown({ name, generation, heartbeat })
const covers = (...word: Parameters<typeof covering>) => covering(...word) !== undefined

describe('the memory of forgotten peers', () => {
  it('matches gossip about a forgotten peer unless the gossip is newer', () => {
    const forgotten = new ForgottenPeers(10)
    forgotten.remember(life('p'))
    const coversP = (generation: number, heartbeat: number) => covers(forgotten, 'p', generation, heartbeat)
    expect([coversP(5, 10), coversP(5, 9), coversP(4, 99)]).toEqual([true, true, true])
    expect([coversP(5, 11), coversP(6, 0)]).toEqual([false, false])
    expect(covers(forgotten, 'q', 1, 1)).toBe(false)
  })

  it('keeps nothing but name, address, generation and heartbeat', () => {
    const forgotten = new ForgottenPeers(10)
    forgotten.remember({ ...life('p'), ...{ entries: 'heavy' } })
    expect(covering(forgotten, 'p')).toEqual(life('p'))
  })

  it('drops its oldest record when it is full', () => {
    const forgotten = new ForgottenPeers(2)
    for (const name of ['a', 'b', 'a', 'c']) forgotten.remember(life(name))
    expect(['a', 'b', 'c'].map((name) => covering(forgotten, name)?.name)).toEqual(['a', undefined, 'c'])
  })

  it('drops a peer that returns', () => {
    const forgotten = new ForgottenPeers(2)
    forgotten.remember(life('__proto__'))
    forgotten.readmit('__proto__')
    expect(covering(forgotten, '__proto__')).toBeUndefined()
  })
})
