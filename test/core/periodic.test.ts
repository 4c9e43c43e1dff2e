import { formatAddress } from '../../src/core/lib/address.js'
import { ActiveView } from '../../src/core/rounds/active-view.js'
import { seedsAt } from './support/membership.js'
import { selectContacts } from '../../src/core/periodic.js'
import { Parts } from './support/context.js'
import { addressOf } from './support/make.js'

interface Cluster {
  readonly live: number
  readonly failed?: number
  readonly longFailed?: number
  readonly left?: number
  readonly seeds?: number
  readonly fanout?: number
}

const draws = 10_000

/** Selects the contacts of many rounds, and counts their reasons. */
const contacted = ({ live, failed = 0, longFailed = 0, left = 0, seeds = 0, fanout = 1 }: Cluster) => {
  const parts = new Parts({ fanout })
  const named = (kind: string, count: number): string[] => Array.from({ length: count }, (_, i) => `${kind}${i}`)
  for (const name of named('live', live)) parts.meet(name)
  for (const name of named('failed', failed)) parts.meet(name, { status: 'failed' })
  for (const name of named('long', longFailed)) parts.meet(name, { status: 'failed', ageMs: 60_000 })
  for (const name of named('left', left)) parts.meet(name, { status: 'left' })
  const known = seedsAt(named('seed', seeds).map(addressOf), 1000, 10_000)
  const partners = new ActiveView(parts.context, parts.peers)
  const counts: Record<string, number> = {}
  const rounds: string[][] = []
  for (let i = 0; i < draws; i++) {
    const contacts = selectContacts(parts.context, parts.peers, known, partners)
    rounds.push(contacts.map(({ address }) => formatAddress(address)))
    for (const { reason } of contacts) counts[reason] = (counts[reason] ?? 0) + 1
  }
  const share = (reason: string): number => (counts[reason] ?? 0) / draws
  return { share, rounds }
}

describe('a gossip round', () => {
  it('contacts one live peer, each with the same probability', () => {
    const { rounds } = contacted({ live: 4 })
    expect(rounds.filter((round) => round.length !== 1)).toEqual([])
    for (const name of ['live0:1', 'live1:1', 'live2:1', 'live3:1']) {
      expect(Math.abs(rounds.filter(([only]) => only === name).length / draws - 0.25)).toBeLessThan(0.03)
    }
  })

  it('contacts `fanout` different peers, or all if there are fewer', () => {
    const sizes = (cluster: Cluster) => new Set(contacted(cluster).rounds.map((round) => new Set(round).size))
    expect(sizes({ live: 5, fanout: 3 })).toEqual(new Set([3]))
    expect(sizes({ live: 2, fanout: 3 })).toEqual(new Set([2]))
  })

  it('contacts no node if all peers have left', () => {
    expect(contacted({ live: 0, left: 3 }).rounds.flat()).toEqual([])
  })

  it('contacts a peer that has just failed with probability failed / (live + 1), at most 1', () => {
    expect(Math.abs(contacted({ live: 9, failed: 2 }).share('failed') - 0.2)).toBeLessThan(0.03)
    expect(contacted({ live: 1, failed: 5 }).share('failed')).toBe(1)
    expect(contacted({ live: 0, failed: 1 }).share('failed')).toBe(1)
    expect(contacted({ live: 9 }).share('failed')).toBe(0)
  })

  it.each([1, 20])('contacts one of %d peers that failed long ago with probability 0.25 / (live + 1)', (longFailed) => {
    const { share } = contacted({ live: 1, longFailed, seeds: 1 })
    expect(Math.abs(share('failed') - 0.125)).toBeLessThan(0.03)
    expect(share('seed')).toBe(1)
  })

  it('contacts a seed with probability 1 / (live + failed), however many seeds there are', () => {
    expect(Math.abs(contacted({ live: 8, failed: 2, seeds: 3 }).share('seed') - 0.1)).toBeLessThan(0.03)
    expect(contacted({ live: 0, seeds: 1 }).share('seed')).toBe(1)
    expect(contacted({ live: 8 }).share('seed')).toBe(0)
  })

  it('never contacts a peer that has left', () => {
    const { rounds } = contacted({ live: 2, left: 5, fanout: 5 })
    expect(new Set(rounds.flat())).toEqual(new Set(['live0:1', 'live1:1']))
  })

  it('contacts an address once, even if it is both a seed and a live peer', () => {
    const parts = new Parts()
    parts.meet('a')
    const seeds = seedsAt([addressOf('a'), addressOf('a')], 1, 1)
    const contacts = selectContacts(parts.context, parts.peers, seeds, new ActiveView(parts.context, parts.peers))
    expect(contacts.map(({ address }) => formatAddress(address))).toEqual(['a:1'])
  })
})
