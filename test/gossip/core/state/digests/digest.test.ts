import { VirtualTimeScheduler } from 'rxjs'
import { compare } from '../../../../../src/gossip/core/state/digests/comparison.js'
import {
  declinedNames,
  type Digest,
  takeLargestDigest,
  requestRow,
  roundDigest,
} from '../../../../../src/gossip/core/state/digests/digest.js'
import type { Settings } from '../../../../../src/gossip/core/state/settings.js'
import { jsonSizes } from '../../../../../src/gossip/network/wire/peer-state.js'
import { set } from '../../support/make.js'
import { meet, stateWith } from '../../support/state.js'

const bytesOf = ({ rows }: Digest): number => rows.reduce((sum, each) => sum + jsonSizes.row(each), 0)
const namesOf = ({ rows }: Digest): string[] => rows.map(({ name }) => name)

const withPeers = (count: number, settings: Partial<Settings> = {}) => {
  const clock = new VirtualTimeScheduler()
  const state = stateWith(clock, settings)
  for (let i = 0; i < count; i++) meet(state, `p${i}`)
  return { clock, state }
}

describe('a digest', () => {
  it('lists this node first, and is complete if all rows fit exactly', () => {
    const { state } = withPeers(3)
    const digest = takeLargestDigest(state)
    expect(namesOf(digest)).toEqual(['me', 'p0', 'p1', 'p2'])
    expect([0, 1].map((less) => takeLargestDigest(state, bytesOf(digest) - less).complete)).toEqual([true, false])
  })

  it('omits peers that have been gone for 30 rounds', () => {
    const { clock, state } = withPeers(1)
    meet(state, 'gone', { status: 'failed', ageMs: 29_999 })
    meet(state, 'left', { status: 'left', ageMs: 30_000 })
    expect(namesOf(takeLargestDigest(state))).toEqual(['me', 'p0', 'gone'])
    clock.frame = 1
    expect(namesOf(takeLargestDigest(state))).toEqual(['me', 'p0'])
  })
})

describe('roundDigest', () => {
  it('lists all 300 peers for eight rounds after a membership change, and otherwise only 2 KiB of rows', () => {
    const { clock, state } = withPeers(300)
    const sizeAt = (nowMs: number): string => {
      clock.frame = nowMs
      const digest = roundDigest(state)
      return digest.complete ? `${digest.rows.length} rows` : `${Math.ceil(bytesOf(digest) / 1024)} KiB`
    }
    expect([8000, 8001].map(sizeAt)).toEqual(['301 rows', '2 KiB'])
    state.peers.setStatus(state.peers.get('p0')!, 'left')
    expect([16_001, 16_002].map(sizeAt)).toEqual(['301 rows', '2 KiB'])
  })

  it('stays within `maxDigestBytes` while membership is changing', () => {
    const digest = roundDigest(withPeers(300, { maxDigestBytes: 4096 }).state)
    expect([digest.complete, Math.ceil(bytesOf(digest) / 1024)]).toEqual([false, 4])
  })

  it("eventually requests every unknown peer, and no known ones, when the rows don't all fit", () => {
    const { state } = withPeers(120, { maxDigestBytes: 3000 })
    const responder = withPeers(120).state
    const unknown = ['a', ...Array.from({ length: 120 }, (_, i) => `p${i}+`), 'z']
    for (const name of unknown) meet(responder, name)
    const digests = Array.from({ length: 3 }, () => roundDigest(state))
    const sent = digests.flatMap((digest) => compare(responder, digest).missing.map(({ peer }) => peer.name))
    expect(digests.filter(({ complete }) => complete)).toEqual([])
    expect(new Set(sent)).toEqual(new Set(unknown))
  })

  it('picks a random subset with no duplicates when idle, covering all 300 peers within 100 rounds', () => {
    const { clock, state } = withPeers(300)
    clock.frame = 60_000
    const digests = Array.from({ length: 100 }, () => namesOf(roundDigest(state)))
    expect(digests.filter((names) => new Set(names).size < names.length)).toEqual([])
    expect(new Set(digests.flat()).size).toBe(301)
  })
})

describe('a partial digest', () => {
  const budget = 600

  it('includes this node, even if only two rows fit', () => {
    const { state } = withPeers(10)
    const twoRows = 2 * Math.max(...takeLargestDigest(state).rows.map(jsonSizes.row))
    expect(namesOf(takeLargestDigest(state, twoRows))).toEqual(['me', expect.stringMatching(/^p/)])
  })

  it('requests unknown peers first, and only once', () => {
    const { state } = withPeers(100)
    state.peers.request('outsider')
    expect(takeLargestDigest(state, budget).rows[1]).toEqual(requestRow('outsider'))
    expect(namesOf(takeLargestDigest(state, budget))).not.toContain('outsider')
  })

  it('always lists the most recently changed peer exactly once', () => {
    const { clock, state } = withPeers(100)
    clock.frame = 500
    meet(state, 'p77', { entries: [set(1, 'k')] })
    for (let i = 0; i < 50; i++) {
      expect(namesOf(takeLargestDigest(state, budget)).filter((name) => name === 'p77')).toHaveLength(1)
    }
  })

  it('lists every peer within 300 digests, even if names are long and half of the peers keep changing', () => {
    const { clock, state } = withPeers(0)
    const peers = Array.from({ length: 60 }, (_, i) => meet(state, `node-${i}.some-where.example.org:9000`))
    const seen = new Set<string>()
    for (; clock.frame < 300_000; clock.frame += 1000) {
      for (const peer of peers.slice(0, 30)) Object.assign(peer, { changedMs: clock.frame })
      for (const name of namesOf(takeLargestDigest(state, 1200))) seen.add(name)
    }
    expect(seen.size).toBe(61)
  })
})

describe('declinedNames', () => {
  const names = ['a', 'bb', 'ccc', 'dddd']
  const bytesOfNames = (some: readonly string[]): number =>
    some.reduce((bytes, name) => bytes + jsonSizes.name(name), jsonSizes.names)
  const declinedWithin = (declinedBytes: number) => {
    const { state } = withPeers(0)
    for (const name of names) meet(state, name).decline()
    return () => declinedNames({ ...state, budget: { ...state.budget, declinedBytes } })
  }

  it('returns no list if no peers are declined, or if not even one name fits', () => {
    const none = { names: undefined, bytes: 0 }
    expect([declinedNames(withPeers(1).state), declinedWithin(5)()]).toEqual([none, none])
  })

  it('returns all the names if they fit', () => {
    const { names: told, bytes } = declinedWithin(1000)()
    expect([[...told!].sort(), bytes]).toEqual([names, bytesOfNames(names)])
  })

  it('returns varying subsets that cover all the names if they exceed the budget', () => {
    const lists = Array.from({ length: 30 }, declinedWithin(20))
    expect(lists.filter(({ names: told, bytes }) => bytes > 20 || bytes !== bytesOfNames(told!))).toEqual([])
    expect(new Set(lists.flatMap(({ names: told }) => told))).toEqual(new Set(names))
  })
})
