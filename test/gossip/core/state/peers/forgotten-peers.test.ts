import { ForgottenPeers } from '../../../../../src/gossip/core/state/peers/forgotten-peers.js'
import { addressOf } from '../../support/make.js'

const life = (name: string, generation = 5, heartbeat = 10) => ({
  name,
  address: addressOf(name),
  generation,
  heartbeat,
  status: 'left' as const,
  statusSinceMs: 0,
})

const failedGraceMs = 60_000
const memoryOf = (maxPeers: number) => new ForgottenPeers({ maxPeers, failedGraceMs })

const covering = (forgotten: ForgottenPeers, name: string, generation = 5, heartbeat = 10) =>
  forgotten.lastKnown({ name, generation, heartbeat })
const covers = (...word: Parameters<typeof covering>) => covering(...word) !== undefined

describe('ForgottenPeers', () => {
  it('recognizes gossip about a forgotten peer, unless it has a newer generation or heartbeat', () => {
    const forgotten = memoryOf(10)
    forgotten.remember(life('p'), 0)
    const coversP = (generation: number, heartbeat: number) => covers(forgotten, 'p', generation, heartbeat)
    expect([coversP(5, 10), coversP(5, 9), coversP(4, 99)]).toEqual([true, true, true])
    expect([coversP(5, 11), coversP(6, 0)]).toEqual([false, false])
    expect(covers(forgotten, 'q', 1, 1)).toBe(false)
  })

  it("only stores a peer's name, address, generation, heartbeat and status", () => {
    const forgotten = memoryOf(10)
    forgotten.remember({ ...life('p'), ...{ entries: 'heavy' } }, 0)
    expect(covering(forgotten, 'p')).toEqual(life('p'))
  })

  it('drops its oldest record when it is full', () => {
    const forgotten = memoryOf(2)
    for (const name of ['b', 'a', 'c']) forgotten.remember(life(name), 0)
    expect(['a', 'b', 'c'].map((name) => covering(forgotten, name)?.name)).toEqual(['a', undefined, 'c'])
  })

  it("drops records once they're twice as old as `failedGraceMs`, but keeps the latest 256", () => {
    const forgotten = memoryOf(1000)
    const names = Array.from({ length: 300 }, (_, i) => `p${i}`)
    const kept = () => names.filter((name) => covers(forgotten, name))
    for (const name of names) forgotten.remember(life(name), 2 * failedGraceMs - 1)
    expect(kept()).toEqual(names)
    forgotten.remember(life('last'), 2 * failedGraceMs)
    expect(kept()).toEqual(names.slice(-255))
  })

  it("removes a peer's record on delete, even if the peer is named __proto__", () => {
    const forgotten = memoryOf(2)
    forgotten.remember(life('__proto__'), 0)
    forgotten.delete('__proto__')
    expect(covering(forgotten, '__proto__')).toBeUndefined()
  })
})
