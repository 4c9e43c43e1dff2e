import { Comparison } from '../../../../src/core/anti-entropy/comparison.js'
import { incrementAt } from '../../../../src/core/anti-entropy/positional/heartbeat-encoding.js'
import {
  PositionalDigestReader,
  resolvePositions,
  unknownSlot,
} from '../../../../src/core/anti-entropy/positional/positional-digest-reader.js'
import {
  type PositionalForm,
  inSections,
  makePositionalDigest,
  withVersions,
} from '../../../../src/core/anti-entropy/positional/positional-digest.js'
import { VersionsFingerprint } from '../../../../src/core/anti-entropy/positional/versions-fingerprint.js'
import { WriteThrottle } from '../../../../src/core/flow-control/write-throttle.js'
import { Dissemination } from '../../../../src/core/dissemination/dissemination.js'
import { SuspicionBackoff, Suspicions } from '../../../../src/core/failure-detection/suspicions.js'
import { StateMerger } from '../../../../src/core/membership/state-merger.js'
import type { PositionalDigest } from '../../../../src/core/protocol/message.js'
import { Deadlines } from '../../../../src/core/state/deadlines.js'
import { Parts } from '../../support/context.js'
import { deleted, delta, set } from '../../support/make.js'

/** A node with three peers, and a positional digest with the same state. */
const holding = (columnar: PositionalForm = withVersions, maxDigestPeers = 128) => {
  const parts = new Parts()
  Object.assign(parts.context.settings, { maxDigestPeers })
  const { context, peers } = parts
  for (const name of ['a', 'b', 'c']) parts.meet(name, { heartbeat: 10, entries: [set(1, 'k'), deleted(2, 'l')] })
  const columns: PositionalDigest = makePositionalDigest(context, peers, 10_000, columnar).positional!.digest
  const dissemination = new Dissemination(context, peers, new WriteThrottle(context))
  const suspicions = new Suspicions(context, peers, dissemination, new SuspicionBackoff(1000))
  const merger = new StateMerger(context, peers, new Deadlines(), dissemination, suspicions)
  const reader = new PositionalDigestReader(
    context,
    peers,
    merger,
    new VersionsFingerprint(context, peers),
    () => undefined,
  )
  const read = () => {
    const comparison = new Comparison(context, peers)
    const { reply, bytes } = reader.compare(columns, comparison, 10_000)
    const { heartbeatIncrements, upperDigits } = reply ?? { heartbeatIncrements: '' }
    return { by: heartbeatIncrements, upper: upperDigits, bytes, comparison }
  }
  const peer = (name: string) => peers.get(name)!
  const placeOf = (name: string): number => peers.store.membershipList.slots.indexOf(peer(name).slot)
  return { parts, read, peer, placeOf }
}

describe('the reply to a positional digest', () => {
  it('ends at the last newer heartbeat, and is empty if none is newer', () => {
    const { parts, read, peer, placeOf } = holding()
    const { positional } = parts.context.sizes
    expect(read()).toMatchObject({ by: '', bytes: positional })
    for (const name of ['a', 'b', 'c']) {
      const place = placeOf(name)
      const held = peer(name).heartbeat
      peer(name).heartbeat = held + 3
      const { by: heartbeatIncrements, bytes } = read()
      expect([heartbeatIncrements.length, bytes, incrementAt({ heartbeatIncrements }, place)]).toEqual([
        place + 1,
        positional + place + 1,
        3,
      ])
      for (let before = 0; before < place; before++) expect(incrementAt({ heartbeatIncrements }, before)).toBe(0)
      peer(name).heartbeat = held
    }
  })

  it('uses a row for a peer that is not alive', () => {
    const { read, peer } = holding()
    peer('b').heartbeat = 13
    peer('b').setStatus('failed', 0, 0)
    const { by, comparison } = read()
    expect(by).toBe('')
    expect(comparison.newer).toMatchObject([{ name: 'b', status: 'failed', heartbeat: 13 }])
  })

  it('finds the peers for which the initiator lacks writes or a gc version', () => {
    const { read, peer } = holding()
    expect(read().comparison).toMatchObject({ requests: [], newer: [], missing: [] })
    peer('b').apply(delta({ name: 'b', fromVersion: 2, entries: [set(3, 'm')] }), Infinity, 0)
    expect(read().comparison.missing.map(({ peer: { name }, fromVersion }) => [name, fromVersion])).toEqual([['b', 2]])
    peer('c').apply(delta({ name: 'c', fromVersion: 2, gcVersion: 2 }), Infinity, 0)
    const behind = read().comparison.missing.map(({ peer: { name } }) => name)
    expect(behind.sort()).toEqual(['b', 'c'])
  })
})

describe('the reply about a heartbeat that is far ahead', () => {
  /** The increment and the rows for b, whose heartbeat is this far ahead. */
  const saidOfB = (lead: number, columnar: PositionalForm, maxDigestPeers = 128) => {
    const { read, peer, placeOf } = holding(columnar, maxDigestPeers)
    peer('b').heartbeat = 10 + lead
    const { by: heartbeatIncrements, upper: upperDigits, comparison } = read()
    return [
      incrementAt({ heartbeatIncrements, upperDigits }, placeOf('b')),
      comparison.newer.map(({ name, heartbeat }) => [name, heartbeat]),
    ]
  }

  it('caps the increment and adds a row', () => {
    expect(saidOfB(90, inSections(1))).toEqual([90, []])
    expect(saidOfB(91, inSections(1))).toEqual([90, [['b', 101]]])
  })

  it('uses two digits if the digest did', () => {
    expect(saidOfB(91, withVersions, 0)).toEqual([91, []])
    expect(saidOfB(4000, withVersions, 0)).toEqual([4000, []])
  })

  it('counts the second digits in its size', () => {
    const { parts, read, peer } = holding(withVersions, 0)
    for (const name of ['a', 'b', 'c']) peer(name).heartbeat = 10 + 200
    const { by, upper, bytes } = read()
    expect(bytes).toBe(parts.context.sizes.positional + by.length + 1 + upper!.length)
  })
})

describe('positional digests', () => {
  it('do not revive a peer that left', () => {
    const { parts, read, peer } = holding()
    peer('b').heartbeat = 5
    peer('b').setStatus('left', 0, 0)
    const { by, comparison } = read()
    expect([peer('b').status, peer('b').heartbeat, parts.effects]).toEqual(['left', 5, []])
    expect(by).toBe('')
    expect(comparison.newer).toMatchObject([{ name: 'b', status: 'left' }])
  })

  it('revive a failed peer with a newer heartbeat', () => {
    const { parts, read, peer } = holding()
    peer('b').heartbeat = 5
    peer('b').setStatus('failed', 0, 0)
    parts.nowMs = 60_000
    read()
    expect([peer('b').status, peer('b').heartbeat]).toEqual(['alive', 10])
  })
})

/** Resolves a digest of two sections at a node with 20 peers. The digest matches the node's list, except for the given fields. */
const read = ({ listFingerprint, sizes, fingerprints, start = 0, spare = 0 }: Parameters<typeof columnsOf>[1]) => {
  const parts = new Parts()
  for (let i = 0; i < 20; i++) parts.meet(`p${i}`)
  const columns = columnsOf(parts, { listFingerprint, sizes, fingerprints, start, spare })
  return {
    slots: parts.peers.store.membershipList.slots,
    reading: resolvePositions(columns, parts.peers.store.membershipList, parts.peers.digestView),
  }
}

interface Said {
  readonly listFingerprint?: number | undefined
  readonly sizes?: readonly number[] | undefined
  readonly fingerprints?: ((own: readonly number[]) => readonly number[]) | undefined
  readonly start?: number
  readonly spare?: number
}

const columnsOf = (
  { peers }: Parts,
  { listFingerprint, sizes, fingerprints = (own) => own, start = 0, spare = 0 }: Said,
) => {
  const own = [0, 1].map((index) => peers.store.membershipList.section(index, 2))
  return {
    listFingerprint: listFingerprint ?? peers.store.membershipList.fingerprint,
    firstPosition: start,
    heartbeats: new Array<number>(21 + spare).fill(7),
    versions: { max: [], gc: [] },
    sections: {
      sectionCount: 2,
      firstSection: 0,
      sizes: sizes ?? own.map(({ size }) => size),
      fingerprints: fingerprints(own.map(({ fingerprint }) => fingerprint)),
    },
  }
}

describe('digests with sections', () => {
  it('are read by position where the whole membership list is the same', () => {
    const { reading, slots } = read({})
    expect(reading).toMatchObject({ slots, differentSections: undefined })
  })

  it('are refused if their positions exceed the membership list', () => {
    expect(read({ start: 21 }).reading).toBeUndefined()
    expect(read({ spare: 1 }).reading).toBeUndefined()
  })

  it('are read except for a section of equal size with other peers', () => {
    const { reading, slots } = read({
      listFingerprint: 1,
      fingerprints: ([first = 0, second = 0]) => [first, second + 1],
    })
    expect(reading?.differentSections).toEqual([1])
    const known = reading!.slots.filter((slot) => slot !== unknownSlot)
    expect(known).toEqual(slots.slice(0, known.length))
    expect([known.length > 0, reading!.slots.length]).toEqual([true, 21])
  })
})
