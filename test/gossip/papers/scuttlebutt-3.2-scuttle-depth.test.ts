import * as fc from 'fast-check'
import type { Delta } from '../../../src/gossip/core/state/messages/message.js'
import type { MissingDelta } from '../../../src/gossip/core/state/digests/comparison.js'
import { packDepthFirst } from '../../../src/gossip/core/state/digests/scuttle-depth.js'
import type { Replica } from '../../../src/gossip/core/state/peers/replica.js'
import { seededRandom } from '../../../src/lib/random.js'
import { jsonSizes } from '../../../src/gossip/network/wire/peer-state.js'
import { deleted, delta, replicaOf, set } from '../core/support/make.js'
import { testSettings } from '../core/support/settings.js'

/** Creates a replica with the given number of equally sized entries. */
const held = (name: string, keys: number): Replica => {
  const entries = Array.from({ length: keys }, (_, i) => set(i + 1, `k${String(i).padStart(3, '0')}`, 'x'.repeat(40)))
  return replicaOf(delta({ name, entries }))
}

/** Returns the missing delta for a peer with `keys` keys, when the receiver has all versions up to `from`. */
const lack = (name: string, keys: number, { from: fromVersion = 0, whole: isWholeMap = false } = {}): MissingDelta => {
  return { peer: held(name, keys), fromVersion, isWholeMap }
}

/** Returns the missing delta for a peer that the receiver doesn't know. */
const unknown = (name: string, keys: number): MissingDelta => ({
  ...lack(name, keys, { whole: true }),
  isUnknownPeer: true,
})

const header = (name: string): number => jsonSizes.deltaHeader({ name, address: { host: name, port: 1 } })
const entryBytes = set(1, 'k000', 'x'.repeat(40)).bytes
const bytes = (deltas: readonly Delta[]): number =>
  deltas.reduce((sum, each) => sum + header(each.name) + each.entries.reduce((all, { bytes }) => all + bytes, 0), 0)
const byDepth = (): number => 0.99
const pack = (lacks: readonly MissingDelta[], budget: number, random = byDepth, monotonicMs = 0): Delta[] =>
  packDepthFirst(lacks, budget, {
    sizes: jsonSizes,
    settings: testSettings,
    random,
    now: { monotonicMs, awakeMs: monotonicMs, wallMs: 0 },
  })
const shown = (deltas: readonly Delta[]): unknown => deltas.map(({ name, entries }) => [name, entries.length])

describe('scuttle-depth (Scuttlebutt, section 3.2): packDepthFirst', () => {
  it('sends all missing writes if they fit', () => {
    const [only] = pack([lack('a', 5, { from: 2 })], 10_000)
    expect(only).toMatchObject({ fromVersion: 2, toVersion: 5, senderMaxVersion: 5 })
    expect(only!.entries.map(({ version }) => version)).toEqual([3, 4, 5])
  })

  it('starts with the peer that has the most missing writes', () => {
    const lacks = [lack('a', 2), lack('b', 9, { from: 8 }), lack('c', 5)]
    expect(shown(pack(lacks, 10_000))).toEqual([['c', 5], ['a', 2], ['b', 1]]) // prettier-ignore
    expect(shown(pack(lacks, header('c') + 4 * entryBytes))).toEqual([['c', 4]])
  })

  it('gives each peer at most 4 KiB, but at least one entry', () => {
    const large = replicaOf(delta({ name: 'large', entries: [set(1, 'k', 'x'.repeat(5000)), set(2, 'l')] }))
    const lacks = [lack('a', 100), { peer: large, fromVersion: 0, isWholeMap: false }]
    const fitting = Math.floor((4096 - header('a')) / entryBytes)
    expect(shown(pack(lacks, 60_000))).toEqual([['a', fitting], ['large', 1]]) // prettier-ignore
  })

  it('uses a random order for one in 16 full messages', () => {
    const lacks = [lack('deepest', 9), lack('unknown', 5, { whole: true }), lack('a', 1)]
    const room = header('deepest') + entryBytes
    const random = seededRandom(1)
    const firsts = Array.from({ length: 16_000 }, () => pack(lacks, room, random)[0]!.name)
    const share = (name: string): number => firsts.filter((first) => first === name).length / firsts.length
    expect(share('deepest')).toBeCloseTo(15 / 16 + 1 / 48, 1)
    expect(share('unknown')).toBeCloseTo(1 / 48, 2)
    expect(share('a')).toBeCloseTo(1 / 48, 2)
  })

  it("doesn't draw random numbers if everything fits", () => {
    const lacks = [lack('a', 2), lack('b', 1, { whole: true })]
    const none = (): number => {
      throw new Error('nothing is to be drawn')
    }
    expect(shown(pack(lacks, 10_000, none))).toEqual([['a', 2], ['b', 1]]) // prettier-ignore
  })

  it('truncates a delta after the last entry that fits', () => {
    const [cut, ...others] = pack([lack('a', 9, { from: 3 })], header('a') + 3 * entryBytes + entryBytes - 1)
    expect(cut).toMatchObject({ fromVersion: 3, toVersion: 6, senderMaxVersion: 9 })
    expect(cut!.entries.map(({ version }) => version)).toEqual([4, 5, 6])
    expect(others).toEqual([])
  })

  it("moves on to the next peer if an entry doesn't fit", () => {
    const large: MissingDelta = {
      peer: replicaOf(delta({ name: 'large', entries: [set(1, 'k', 'x'.repeat(5000)), set(2, 'l')] })),
      fromVersion: 0,
      isWholeMap: false,
    }
    expect(shown(pack([large, lack('a', 1)], 1000))).toEqual([['a', 1]])
  })

  it('sends a delta without entries for an empty map or a new gcVersion', () => {
    const collected = replicaOf(
      delta({ name: 'g', entries: [deleted(3, 'a')] }),
      delta({ fromVersion: 3, gcVersion: 3 }),
    )
    const deltas = pack([lack('a', 0, { whole: true }), { peer: collected, fromVersion: 3, isWholeMap: false }], 1000)
    expect(deltas).toHaveLength(2)
    expect(deltas.find(({ name }) => name === 'g')).toMatchObject({
      fromVersion: 3,
      toVersion: 3,
      gcVersion: 3,
      entries: [],
    })
  })

  it('sends nothing if the budget is too small for a header', () => {
    expect(pack([lack('a', 3), lack('b', 0, { whole: true })], 20)).toEqual([])
    expect(pack([lack('a', 3)], -500)).toEqual([])
  })

  it("sends a value's remaining TTL, or a tombstone if it has expired", () => {
    const peer = replicaOf(delta({ entries: [set(1, 'a', 1, 100), set(2, 'b', 1, 300)] }))
    const [only] = pack([{ peer, fromVersion: 0, isWholeMap: true }], 1000, byDepth, 100)
    expect(only!.entries).toMatchObject([
      { key: 'a', kind: 'expired', value: null, remainingMs: 0 },
      { key: 'b', kind: 'set', remainingMs: 200 },
    ])
  })
})

describe("scuttle-depth: when the receiver doesn't know the peers, packDepthFirst", () => {
  it('introduces all peers, and gives the remaining space to the largest map', () => {
    const room = 3 * header('a') + 5 * entryBytes
    expect(shown(pack([unknown('a', 3), unknown('b', 100), unknown('c', 50)], room))).toEqual([['b', 5], ['c', 0], ['a', 0]]) // prettier-ignore
  })

  it('introduces as many peers as fit', () => {
    const all = Array.from({ length: 26 }, (_, i) => unknown(String.fromCharCode(97 + i), 10))
    const deltas = pack(all, 10.5 * header('a'))
    expect(deltas).toHaveLength(10)
    for (const { fromVersion, toVersion, senderMaxVersion } of deltas)
      expect([fromVersion, toVersion, senderMaxVersion]).toEqual([0, 0, 10])
  })
})

describe('scuttle-depth: with random input, packDepthFirst', () => {
  const lacks = fc.array(
    fc.record({ keys: fc.nat(30), from: fc.nat(30), whole: fc.boolean(), isUnknown: fc.boolean() }),
    { maxLength: 6 },
  )

  it('stays within the budget and sends versions in order, without gaps', async () => {
    await fc.assert(
      fc.property(lacks, fc.nat(6000), (all, budget) => {
        const made = all.map(({ keys, from, whole, isUnknown }, i) =>
          isUnknown ? unknown(`p${i}`, keys) : lack(`p${i}`, keys, { from: whole ? 0 : Math.min(from, keys), whole }),
        )
        const deltas = pack(made, budget)
        expect(bytes(deltas)).toBeLessThanOrEqual(budget)
        for (const { name, fromVersion, toVersion, senderMaxVersion, entries } of deltas) {
          const expected = Array.from({ length: toVersion - fromVersion }, (_, i) => fromVersion + i + 1)
          expect(entries.map(({ version }) => version)).toEqual(expected)
          expect(senderMaxVersion).toBe(made.find(({ peer }) => peer.name === name)!.peer.maxVersion)
        }
      }),
    )
  })

  it('makes progress whenever one entry fits in the budget', async () => {
    await fc.assert(
      fc.property(lacks, (all) => {
        const made = all.map(({ keys, whole }, i) => lack(`p${i}`, keys + 1, { whole }))
        fc.pre(made.length > 0)
        const deltas = pack(made, header('p0') + entryBytes)
        expect(deltas.some(({ entries }) => entries.length > 0)).toBe(true)
      }),
    )
  })
})
