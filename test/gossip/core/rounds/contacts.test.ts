import { EMPTY, NEVER, range, VirtualTimeScheduler } from 'rxjs'
import { formatAddress } from '../../../../src/lib/pure/address.js'
import type { Exchange } from '../../../../src/gossip/core/rounds/exchange.js'
import { gossipRounds } from '../../../../src/gossip/core/rounds/gossip-rounds.js'
import { addressOf } from '../support/make.js'
import { meet, stateWith } from '../support/state.js'

interface Cluster {
  readonly live: number
  readonly failed?: number
  readonly longFailed?: number
  readonly left?: number
  readonly seeds?: readonly string[]
  readonly fanout?: number
}

/** Enough rounds to measure a probability of up to 0.25: the tests' tolerance of 0.03 is five standard deviations. */
const manyDraws = 5200

/**
 * Runs `draws` rounds and returns each round's contacts. `share` gives the average number of contacts per round that
 * were made for a given reason.
 */
const contacted = ({ live, failed = 0, longFailed = 0, left = 0, seeds = [], fanout = 1 }: Cluster, draws = 100) => {
  const clock = new VirtualTimeScheduler()
  const state = stateWith(clock, { fanout })
  const named = (kind: string, count: number): string[] => Array.from({ length: count }, (_, i) => `${kind}${i}`)
  for (const name of named('live', live)) meet(state, name)
  for (const name of named('failed', failed)) meet(state, name, { status: 'failed' })
  for (const name of named('long', longFailed)) meet(state, name, { status: 'failed', ageMs: 60_000 })
  for (const name of named('left', left)) meet(state, name, { status: 'left' })
  state.seeds.replace(seeds.map(addressOf), 0)
  // Have a member answer at every seed, which resets the seed's backoff.
  const exchange: Exchange = ({ to }) => {
    state.seeds.at(formatAddress(to))?.answered({ name: 'member', address: addressOf('member') })
    return EMPTY
  }
  gossipRounds({ prompts$: range(draws), initiators$: NEVER }, exchange, state, clock)
    .subscribe()
    .unsubscribe()
  const contacts = state.journal.take().flatMap((effect) => (effect.kind === 'round' ? [effect.round.contacts] : []))
  const share = (reason: string): number => contacts.flat().filter((each) => each.reason === reason).length / draws
  return { share, rounds: contacts.map((round) => round.map(({ address }) => formatAddress(address))) }
}

describe('a gossip round', () => {
  it('contacts one live peer, chosen uniformly at random', () => {
    const { rounds } = contacted({ live: 4 }, manyDraws)
    expect(rounds.filter((round) => round.length !== 1)).toEqual([])
    for (const name of ['live0:1', 'live1:1', 'live2:1', 'live3:1']) {
      expect(Math.abs(rounds.filter(([only]) => only === name).length / manyDraws - 0.25)).toBeLessThan(0.03)
    }
  })

  it('contacts `fanout` distinct peers, or all of them if there are fewer', () => {
    const sizes = (cluster: Cluster) => new Set(contacted(cluster).rounds.map((round) => new Set(round).size))
    expect(sizes({ live: 5, fanout: 3 })).toEqual(new Set([3]))
    expect(sizes({ live: 2, fanout: 3 })).toEqual(new Set([2]))
  })

  it('contacts nobody if all peers have left', () => {
    expect(contacted({ live: 0, left: 3 }).rounds.flat()).toEqual([])
  })

  it('contacts a recently failed peer with probability failed / (live + 1), capped at 1 [slow]', () => {
    expect(Math.abs(contacted({ live: 9, failed: 2 }, manyDraws).share('failed') - 0.2)).toBeLessThan(0.03)
    expect(contacted({ live: 1, failed: 5 }).share('failed')).toBe(1)
    expect(contacted({ live: 0, failed: 1 }).share('failed')).toBe(1)
    expect(contacted({ live: 9 }).share('failed')).toBe(0)
  })

  it.each([1, 20])('contacts one of %d peers that failed long ago with probability 0.25 / (live + 1)', (longFailed) => {
    const { share } = contacted({ live: 1, longFailed, seeds: ['s'] }, manyDraws)
    expect(Math.abs(share('failed') - 0.125)).toBeLessThan(0.03)
    expect(share('seed')).toBe(1)
  })

  it('contacts a seed with probability 1 / (live + failed), regardless of the number of seeds', () => {
    expect(
      Math.abs(contacted({ live: 8, failed: 2, seeds: ['s', 't', 'u'] }, manyDraws).share('seed') - 0.1),
    ).toBeLessThan(0.03)
    expect(contacted({ live: 0, seeds: ['s'] }).share('seed')).toBe(1)
    expect(contacted({ live: 8 }).share('seed')).toBe(0)
  })

  it('never contacts a peer that has left', () => {
    const { rounds } = contacted({ live: 2, left: 5, fanout: 5 })
    expect(new Set(rounds.flat())).toEqual(new Set(['live0:1', 'live1:1']))
  })

  it("contacts an address only once, even if it's both a seed and a live peer", () => {
    const { rounds } = contacted({ live: 1, seeds: ['live0', 'live0'] })
    expect(new Set(rounds.map(String))).toEqual(new Set(['live0:1']))
  })
})
