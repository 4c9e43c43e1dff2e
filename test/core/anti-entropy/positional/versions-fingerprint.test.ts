import fc from 'fast-check'
import {
  LikelyAgreement,
  VersionsFingerprint,
} from '../../../../src/core/anti-entropy/positional/versions-fingerprint.js'
import { Parts } from '../../support/context.js'
import { delta, set } from '../../support/make.js'

const mapsOf = ({ context, peers }: Parts): VersionsFingerprint => new VersionsFingerprint(context, peers)

const names = ['a', 'b'] as const
const version = fc.nat(6)
const act = fc.oneof(
  {
    weight: 5,
    arbitrary: fc.record({
      kind: fc.constant('delta' as const),
      name: fc.constantFrom(...names),
      from: version,
      to: version,
      gc: version,
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constantFrom('meet' as const, 'remove' as const),
      name: fc.constantFrom(...names),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constantFrom('fail' as const, 'forget' as const),
      name: fc.constantFrom(...names),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({ kind: fc.constantFrom('write' as const, 'collect' as const, 'reissue' as const) }),
  },
)

const perform = (parts: Parts, each: typeof act extends fc.Arbitrary<infer A> ? A : never): void => {
  const { own, peers, nowMs } = parts
  switch (each.kind) {
    case 'write':
      own.set({ key: 'k', value: nowMs, deadlineMs: Infinity, bytes: 9 }, nowMs)
      return
    case 'collect':
      own.delete('k', 9, nowMs)
      return own.collect(nowMs + parts.context.settings.tombstoneGraceMs)
    case 'reissue':
      return own.reissue(own.generation + 1, nowMs)
    case 'meet':
      parts.meet(each.name)
      return
    case 'remove':
      return peers.remove(each.name)
    case 'fail':
      return peers.get(each.name)?.setStatus('failed', nowMs, nowMs)
    case 'forget': {
      const slot = peers.get(each.name)?.slot
      return slot === undefined ? undefined : peers.store.unlist(slot, nowMs)
    }
    case 'delta': {
      const { name, from: fromVersion, gc: gcVersion } = each
      const toVersion = Math.max(fromVersion, each.to)
      const entries = toVersion > fromVersion ? [set(toVersion, 'k')] : []
      peers.get(name)?.apply(delta({ name, fromVersion, toVersion, senderMaxVersion: 6, gcVersion, entries }), 9, nowMs)
    }
  }
}

describe('the versions fingerprint', () => {
  it('always equals a freshly computed one', () => {
    fc.assert(
      fc.property(fc.array(fc.tuple(act, fc.boolean()), { maxLength: 40 }), (acts) => {
        const parts = new Parts()
        for (const name of names) parts.meet(name)
        const maps = mapsOf(parts)
        for (const [each, isLookedAt] of acts) {
          parts.nowMs += 10
          perform(parts, each)
          if (isLookedAt) expect(maps.value).toBe(mapsOf(parts).value)
        }
      }),
      { numRuns: 1000 },
    )
  })

  it('depends on every version and on no heartbeat', () => {
    const parts = new Parts()
    for (const name of names) parts.meet(name, { entries: [set(3, 'k')] })
    const maps = mapsOf(parts)
    const [before, replica] = [maps.value, parts.peers.get('b')!]
    replica.heartbeat += 100
    parts.own.heartbeat += 100
    expect(maps.value).toBe(before)
    replica.maxVersion += 1
    const after = maps.value
    replica.gcVersion += 1
    expect(new Set([before, after, maps.value]).size).toBe(3)
  })

  it('changes when a peer returns with an empty replica', () => {
    const parts = new Parts()
    const maps = mapsOf(parts)
    parts.meet('a', { entries: [set(5, 'k')] })
    const before = maps.value
    parts.peers.remove('a')
    parts.peers.add(delta({ name: 'a' }))
    expect(maps.value).not.toBe(before)
    expect(maps.value).toBe(mapsOf(parts).value)
  })
})

describe('agreement with other nodes', () => {
  it('is likely after one round without changes', () => {
    const ground = new LikelyAgreement(1000, 1)
    expect(ground.isLikely(500, 1499)).toBe(false)
    expect(ground.isLikely(500, 1500)).toBe(true)
  })

  it('backs off from one round to eight after disagreements', () => {
    const ground = new LikelyAgreement(1000, 1)
    const waits: number[] = []
    for (let nowMs = 0; waits.length < 6;) {
      ground.disagreed(nowMs)
      const before = nowMs
      while (!ground.isLikely(-Infinity, nowMs)) nowMs += 500
      waits.push(nowMs - before)
    }
    expect(waits).toEqual([1000, 2000, 4000, 8000, 8000, 8000])
  })

  it('resets its backoff after a success', () => {
    const ground = new LikelyAgreement(1000, 1)
    for (let i = 0; i < 5; i++) ground.disagreed(0)
    ground.agreed()
    ground.disagreed(0)
    expect(ground.isLikely(-Infinity, 1000)).toBe(true)
  })
})
