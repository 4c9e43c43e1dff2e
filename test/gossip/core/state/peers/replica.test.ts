import { VirtualTimeScheduler } from 'rxjs'
import type { DeltaEntry } from '../../../../../src/gossip/core/state/messages/message.js'
import type { Replica } from '../../../../../src/gossip/core/state/peers/replica.js'
import { digestRowOf } from '../../../../../src/gossip/core/state/maps/peer-state.js'
import { deleted, delta, expired, liveMap, replicaOf, set } from '../../support/make.js'
import { meet, stateOn } from '../../support/state.js'

const shown = (replica: Replica): unknown => [replica.maxVersion, replica.gcVersion, liveMap(replica.entries)]

describe('a replica', () => {
  it('applies a delta that continues from its current version', () => {
    const replica = replicaOf(delta({ entries: [set(1, 'a'), set(3, 'b')] }))
    const applied = replica.apply(delta({ fromVersion: 3, entries: [deleted(4, 'a'), set(5, 'c')] }), 10, 0)
    expect(applied.changes.map(({ kind, key, version, previous }) => [kind, key, version, previous])).toEqual([
      ['deleted', 'a', 4, 1],
      ['set', 'c', 5, undefined],
    ])
    expect(shown(replica)).toEqual([5, 0, { b: 3, c: 5 }])
  })

  it.each<[string, Parameters<typeof delta>[0]]>([
    ['a duplicate', { entries: [set(1, 'a'), set(3, 'b')] }],
    ['an older one', { entries: [set(1, 'a')], senderMaxVersion: 1 }],
    ['one after a gap', { fromVersion: 4, entries: [set(5, 'c')] }],
    ['an empty one', { fromVersion: 3 }],
    ['an overlapping one without new entries', { fromVersion: 1, entries: [set(3, 'b')] }],
    [
      'a partial one whose GC version exceeds the local max version',
      { fromVersion: 3, gcVersion: 5, entries: [set(6, 'c')] },
    ],
  ])('ignores an old or out-of-order delta: %s', (_, parts) => {
    const replica = replicaOf(delta({ entries: [set(1, 'a'), set(3, 'b')] }))
    const before = shown(replica)
    const applied = replica.apply(delta(parts), 10, 0)
    expect(applied.changes).toEqual([])
    expect(shown(replica)).toEqual(before)
  })

  it('applies only the new entries of an overlapping delta', () => {
    const replica = replicaOf(delta({ entries: [set(1, 'a'), set(3, 'b')] }))
    const { changes } = replica.apply(delta({ fromVersion: 1, entries: [set(3, 'b', 'forged'), set(4, 'a')] }), 10, 0)
    expect(changes).toHaveLength(1)
    expect(liveMap(replica.entries)).toEqual({ a: 4, b: 3 })
  })

  it('only advances to the last entry of a truncated delta', () => {
    const replica = replicaOf(delta({ entries: [set(1, 'a'), set(2, 'b')], toVersion: 2, senderMaxVersion: 9 }))
    expect(replica.maxVersion).toBe(2)
  })

  it('drops tombstones, but keeps values, when the GC version rises', () => {
    const replica = replicaOf(delta({ entries: [set(1, 'a'), deleted(2, 'b'), expired(3, 'c'), deleted(4, 'd')] }))
    expect(replica.entries.size).toBe(4)
    expect(replica.apply(delta({ fromVersion: 4, gcVersion: 3 }), 10, 0)).toMatchObject({ changes: [] })
    expect([...replica.entries].map(({ key }) => key)).toEqual(['a', 'd'])
  })

  it("emits nothing for an unknown key's tombstone", () => {
    const replica = replicaOf(delta())
    expect(replica.apply(delta({ entries: [deleted(1, 'a'), expired(2, 'b')] }), 10, 0).changes).toEqual([])
  })
})

describe('a replica entry with a TTL', () => {
  const expiring: DeltaEntry = set(2, 'k', 'v', 500)

  it('counts its TTL from when it arrives, and keeps its version when it becomes a tombstone', () => {
    const state = stateOn(new VirtualTimeScheduler())
    const replica = meet(state, 'p', { entries: [set(1, 'a')] })
    replica.apply(delta({ fromVersion: 1, entries: [expiring] }), 10, 1000)
    const watched = state.deadlines.takeDue(1500, Infinity).map(({ entry }) => entry)
    expect(watched.map(({ key, deadlineMs }) => [key, deadlineMs])).toEqual([['k', 1500]])
    expect(replica.copy.expire(watched[0]!)).toMatchObject({ kind: 'expired', version: 2, previous: 'v', value: null })
    expect(replica.entries.get('k')).toMatchObject({ kind: 'expired', version: 2 })
    expect(replica.maxVersion).toBe(2)
  })

  it("leaves a tombstone no larger than a deletion's", () => {
    const large = 'x'.repeat(8000)
    const replica = replicaOf(delta({ entries: [set(1, 'a', large, 100), deleted(2, 'b')] }))
    replica.copy.expire(replica.entries.get('a')!)
    expect(replica.entries.get('a')?.bytes).toBe(deleted(2, 'b').bytes)
    expect(replica.entries.bytes).toBe(2 * deleted(2, 'b').bytes)
  })

  it('leaves no tombstone if its version is at or below the GC version', () => {
    const replica = replicaOf(delta({ entries: [expiring, set(3, 'b')] }), delta({ fromVersion: 3, gcVersion: 3 }))
    expect(replica.copy.expire(replica.entries.get('k')!)).toMatchObject({ kind: 'expired', version: 2 })
    expect(replica.entries.get('k')).toBeUndefined()
  })
})

describe('a replica', () => {
  it('rejects new keys at the key limit, but still updates existing ones', () => {
    const replica = replicaOf(delta())
    const full = delta({ entries: [set(1, 'a'), set(2, 'b'), set(3, 'c'), set(4, 'a', 'new')] })
    const applied = replica.apply({ ...full, entries: full.entries.slice(1) }, 1, 0)
    expect(applied.overKeyLimit).toBe(true)
    expect([replica.maxVersion, liveMap(replica.entries)]).toEqual([2, { b: 2 }])
    expect(replica.apply(delta({ fromVersion: 2, entries: [set(3, 'b', 'new')] }), 1, 0).overKeyLimit).toBe(false)
    expect(liveMap(replica.entries)).toEqual({ b: 'new' })
  })

  it('drops collected tombstones before checking the key limit', () => {
    const replica = replicaOf(delta({ entries: [set(1, 'a'), set(2, 'b'), deleted(3, 'c')] }))
    const applied = replica.apply(delta({ fromVersion: 3, gcVersion: 3, entries: [set(4, 'd')] }), 3, 0)
    expect([applied.overKeyLimit, replica.maxVersion, replica.gcVersion]).toEqual([false, 4, 3])
    expect(liveMap(replica.entries)).toEqual({ a: 1, b: 2, d: 4 })
  })

  it('enforces the key limit during a resync', () => {
    const replica = replicaOf(delta())
    const whole = delta({ gcVersion: 1, entries: [set(2, 'a'), set(3, 'b'), set(4, 'c')] })
    const applied = replica.apply(whole, 2, 0)
    expect(replica.entries.size).toBeLessThanOrEqual(2)
    expect(applied.overKeyLimit).toBe(true)
  })

  it('produces a digest row with its versions, its status and the time since it failed', () => {
    const replica = replicaOf(delta({ entries: [set(4, 'a')] }), delta({ fromVersion: 4, gcVersion: 2 }))
    expect(digestRowOf(replica, 50)).toMatchObject({ maxVersion: 4, gcVersion: 2, status: 'alive', ageMs: 0 })
    replica.status = 'failed'
    replica.statusSinceMs = 10
    expect(digestRowOf(replica, 50)).toMatchObject({ status: 'failed', ageMs: 40 })
  })
})
