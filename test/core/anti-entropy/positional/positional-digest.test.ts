import { isRight } from 'fp-ts/lib/Either.js'
import {
  inSections,
  makePositionalDigest,
  withVersionsFingerprint,
  withVersions,
} from '../../../../src/core/anti-entropy/positional/positional-digest.js'
import type { SentPositionalDigest } from '../../../../src/core/anti-entropy/positional/encode-peers.js'
import type { Digest } from '../../../../src/core/anti-entropy/digest.js'
import { partialDigest } from '../../../../src/core/anti-entropy/digest.js'
import { ownSlot } from '../../../../src/core/state/membership-list.js'
import * as wire from '../../../../src/network/wire/positional.js'
import { jsonSizes } from '../../../../src/network/wire/sizes.js'
import { Parts } from '../../support/context.js'
import { set } from '../../support/make.js'

const saidIn = ({ positional }: Digest): SentPositionalDigest => {
  if (positional === undefined) throw new Error('a digest by name')
  return positional
}

const sectionsOf = (digest: Digest) => {
  const { digest: columns } = saidIn(digest)
  if (columns.sections === undefined) throw new Error('a digest in one piece')
  return columns
}

const bytesOf = (digest: Digest): number => {
  const rows = digest.rows.reduce((sum, row) => sum + jsonSizes.row(row), 0)
  return `"k":${JSON.stringify(wire.positionalDigest.encode(saidIn(digest).digest))},`.length + rows
}

/** The heartbeat, max version and gc version of each peer in a digest that starts at position 0. */
const saidOf = ({ peers, own }: Parts, { heartbeats, digest }: SentPositionalDigest): Record<string, number[]> => {
  const { versions } = digest
  if (typeof versions === 'number') throw new Error('versions in one number')
  const names = peers.store.membershipList.slots.map((slot) => (slot === ownSlot ? own.name : peers.store.names[slot]!))
  return Object.fromEntries(
    names.map((name, i) => [name, [heartbeats[i] ?? 0, versions.max[i] ?? 0, versions.gc[i] ?? 0]]),
  )
}

const withPeers = (count: number): Parts => {
  const parts = new Parts()
  for (let i = 0; i < count; i++) parts.meet(`p${String(i).padStart(3, '0')}`, { heartbeat: 1000 + i })
  return parts
}

describe('a digest in sections', () => {
  it('has the size and the fingerprint of each section', () => {
    const { context, peers } = withPeers(99)
    const digest = makePositionalDigest(context, peers, 10_000, inSections(8))
    expect(digest).toMatchObject({ complete: false, rows: [], peers: 100 })
    const { sections, heartbeats } = sectionsOf(digest)
    expect(heartbeats).toHaveLength(100)
    expect(sections).toMatchObject({ sectionCount: 8, firstSection: 0 })
    const known = Array.from({ length: 8 }, (_, i) => peers.store.membershipList.section(i, 8))
    expect(sections.sizes).toEqual(known.map(({ size }) => size))
    expect(sections.fingerprints).toEqual(known.map(({ fingerprint }) => fingerprint))
  })

  it.each([200, 600, 1200])('starts at a random section and stays within %i bytes if not all peers fit', (budget) => {
    const parts = withPeers(299)
    parts.nowMs = 60_000
    const { context, peers } = parts
    const begun = new Set<number>()
    for (let i = 0; i < 200; i++) {
      const digest = makePositionalDigest(context, peers, budget, inSections(32))
      expect(bytesOf(digest)).toBeLessThanOrEqual(budget)
      const { sections, firstPosition, heartbeats } = sectionsOf(digest)
      const { sectionCount, firstSection, sizes } = sections
      begun.add(firstSection)
      expect(firstPosition).toBe(peers.store.membershipList.section(firstSection, sectionCount).start)
      expect(sizes.slice(0, -1).reduce((sum, size) => sum + size, 0)).toBeLessThanOrEqual(heartbeats.length)
      expect(digest).toMatchObject({ complete: false, peers: heartbeats.length })
      expect(heartbeats.length).toBeGreaterThan(0)
    }
    expect(begun.size).toBe(32)
  })
})

describe('a peer with heartbeat 0', () => {
  it.each([0, 1, 2])('leaves the digest in sections readable, among %i others', (count) => {
    const parts = withPeers(count)
    for (let i = 0; i < 64; i++) parts.meet(`none${i}`, { heartbeat: 0, entries: [set(1, 'k')] })
    const digest = makePositionalDigest(parts.context, parts.peers, 10_000, inSections(4))
    const sent: unknown = wire.positionalDigest.encode(saidIn(digest).digest)
    expect(isRight(wire.positionalDigest.decode(sent))).toBe(true)
  })
})

describe('a positional digest', () => {
  it('lists all peers in the order of the membership list', () => {
    const parts = withPeers(2)
    parts.meet('a', { heartbeat: 7, entries: [set(1, 'k'), set(2, 'l')], gcVersion: 1 })
    const digest = makePositionalDigest(parts.context, parts.peers, 10_000, withVersions)
    expect(digest).toMatchObject({ complete: false, rows: [], peers: 4 })
    const { listFingerprint, firstPosition } = saidIn(digest).digest
    expect([listFingerprint, firstPosition]).toEqual([parts.peers.store.membershipList.fingerprint, 0])
    expect(saidOf(parts, saidIn(digest))).toEqual({
      a: [7, 2, 1],
      me: [parts.own.heartbeat, 0, 0],
      p000: [1000, 0, 0],
      p001: [1001, 0, 0],
    })
  })

  it('uses rows for peers that failed or left', () => {
    const parts = withPeers(2)
    parts.meet('gone', { status: 'failed', ageMs: 29_999 })
    const { rows, positional } = makePositionalDigest(parts.context, parts.peers, 10_000, withVersions)
    expect(rows.map(({ name, status }) => [name, status])).toEqual([['gone', 'failed']])
    expect(saidOf(parts, positional!)['gone']).toEqual([0, 0, 0])
    expect(saidOf(parts, positional!)['p001']).toEqual([1001, 0, 0])
  })

  it('shows the progress and the goal of a resync', () => {
    const parts = withPeers(1)
    const replica = parts.meet('a')
    const cut = { fromVersion: 0, gcVersion: 4, toVersion: 6, senderMaxVersion: 9, entries: [set(6, 'k')] }
    replica.apply({ ...replicaDelta(replica), ...cut }, Infinity, 0)
    expect(replica.resync?.goal).toBe(9)
    const { positional } = makePositionalDigest(parts.context, parts.peers, 10_000, withVersions)
    expect(saidOf(parts, positional!)['a']).toEqual([replica.heartbeat, 6, 9])
  })

  it.each([
    ['versions', withVersions, 5],
    ['a versions fingerprint', withVersionsFingerprint(2 ** 53 - 1), 20],
  ] as const)(
    'with %s fills its budget, and covers several times as many peers as a digest with names',
    (_, gather, times) => {
      const parts = new Parts({ maxDigestPeers: 1500 })
      for (let i = 0; i < 1500; i++) parts.meet(`p${i}`, { heartbeat: 1000 + i, entries: [set(i % 4, 'k')] })
      parts.nowMs = 60_000
      const { context, peers } = parts
      const budget = 1200
      const byPlace = makePositionalDigest(context, peers, budget, gather)
      expect(bytesOf(byPlace)).toBeLessThanOrEqual(budget)
      expect(bytesOf(byPlace)).toBeGreaterThan(budget - 40)
      const { heartbeats } = saidIn(byPlace)
      expect(heartbeats.length).toBeGreaterThan(times * partialDigest(context, peers, budget).rows.length)
      expect(byPlace.peers).toBe(heartbeats.length)
    },
  )

  it.each([withVersions, withVersionsFingerprint(7)])('starts at a random position if not all peers fit', (gather) => {
    const parts = withPeers(300)
    parts.nowMs = 60_000
    const { context, peers } = parts
    const told = new Set<number>()
    for (let i = 0; i < 100; i++) {
      const { digest, heartbeats } = saidIn(makePositionalDigest(context, peers, 200, gather))
      expect(heartbeats.length).toBeGreaterThan(50)
      heartbeats.forEach((_, at) => told.add((digest.firstPosition + at) % 301))
    }
    expect(told.size).toBe(301)
  })

  it('covers at most `maxDigestPeers` at rest, from a random position', () => {
    const parts = new Parts({ maxDigestPeers: 40 })
    for (let i = 0; i < 99; i++) parts.meet(`p${i}`, { heartbeat: 1000 + i })
    parts.nowMs = 60_000
    const begun = new Set<number>()
    for (let i = 0; i < 300; i++) {
      const digest = makePositionalDigest(parts.context, parts.peers, 10_000, withVersionsFingerprint(7))
      expect([digest.peers, saidIn(digest).heartbeats.length]).toEqual([40, 40])
      begun.add(saidIn(digest).digest.firstPosition)
    }
    expect(begun.size).toBeGreaterThan(90)
  })

  it.each([
    ['if it lists versions', withVersions],
    ['if it has sections', inSections(8)],
  ])('may exceed `maxDigestPeers` %s', (_, gather) => {
    const parts = new Parts({ maxDigestPeers: 40 })
    for (let i = 0; i < 99; i++) parts.meet(`p${i}`)
    expect(makePositionalDigest(parts.context, parts.peers, 10_000, gather).peers).toBe(100)
  })

  it.each([
    [159, false],
    [160, false],
    [161, true],
  ])('that covers 40 of %i nodes uses two digits per heartbeat: %p', (size, isWide) => {
    const parts = new Parts({ maxDigestPeers: 40 })
    for (let i = 1; i < size; i++) parts.meet(`p${i}`, { heartbeat: 1000 + i })
    parts.nowMs = 60_000
    for (const gather of [withVersions, withVersionsFingerprint(7)]) {
      const { digest, heartbeats } = saidIn(makePositionalDigest(parts.context, parts.peers, 10_000, gather))
      expect(digest.sections).toBeUndefined()
      expect('upperDigits' in digest && digest.upperDigits?.length).toBe(isWide ? heartbeats.length : undefined)
    }
  })

  it('covers no peer if not even one digit fits', () => {
    const { context, peers } = withPeers(3)
    const { sizes } = context
    for (const gather of [withVersions, withVersionsFingerprint(7)]) {
      const digest = makePositionalDigest(context, peers, sizes.positional, gather)
      expect([digest.peers, saidIn(digest).heartbeats]).toEqual([0, []])
    }
  })

  it('has rows for recently changed peers if it cannot cover all peers', () => {
    const parts = withPeers(300)
    parts.nowMs = 500
    parts.meet('p177', { entries: [set(1, 'k')] })
    parts.nowMs = 20_000
    parts.peers.get('p177')!.changed(parts.nowMs)
    const { rows } = makePositionalDigest(parts.context, parts.peers, 200, withVersions)
    expect(rows.map(({ name }) => name)).toEqual(['p177'])
    // the versions fingerprint already shows whether the receiver has the change
    expect(makePositionalDigest(parts.context, parts.peers, 200, withVersionsFingerprint(7)).rows).toEqual([])
  })

  it('spends at most half of its budget on a random choice of departed peers', () => {
    const parts = withPeers(20)
    for (let i = 0; i < 100; i++) parts.meet(`gone${i}`, { status: i % 2 === 0 ? 'failed' : 'left', ageMs: 5000 })
    const budget = 1200
    const told = new Set<string>()
    for (let i = 0; i < 100; i++) {
      const { rows, peers } = makePositionalDigest(parts.context, parts.peers, budget, withVersions)
      const rowBytes = rows.reduce((sum, row) => sum + jsonSizes.row(row), 0)
      expect(rowBytes).toBeLessThanOrEqual(budget / 2)
      expect(rowBytes).toBeGreaterThan(budget / 2 - 60)
      expect(peers).toBeGreaterThan(20)
      for (const { name } of rows) told.add(name)
    }
    expect(told.size).toBe(100)
  })

  it.each([
    ['versions', withVersions],
    ['a versions fingerprint', withVersionsFingerprint(2 ** 53 - 1)],
    ['sections', inSections(8)],
  ] as const)('with %s stays within its budget when it also has rows for requests and failed peers', (_, gather) => {
    const parts = withPeers(100)
    for (let i = 0; i < 20; i++) parts.meet(`gone${i}`, { status: 'failed', ageMs: 5000 })
    for (let budget = 400; budget <= 4000; budget += 20) {
      for (let i = 0; i < 20; i++) parts.peers.request(`stranger${i}`)
      const digest = makePositionalDigest(parts.context, parts.peers, budget, gather)
      expect(bytesOf(digest)).toBeLessThanOrEqual(budget)
      const asks = digest.rows.filter(({ generation }) => generation === 0)
      expect(asks.reduce((sum, row) => sum + jsonSizes.row(row), 0)).toBeLessThanOrEqual(budget / 4)
    }
  })

  it('requests unknown peers', () => {
    const { context, peers } = withPeers(3)
    peers.request('stranger')
    expect(makePositionalDigest(context, peers, 10_000, withVersions).rows).toMatchObject([
      { name: 'stranger', generation: 0 },
    ])
  })
})

const replicaDelta = ({ name, address, generation, heartbeat }: ReturnType<Parts['meet']>) =>
  ({ name, address, generation, heartbeat, status: 'alive', ageMs: 0 }) as const
