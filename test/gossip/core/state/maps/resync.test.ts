import { digestRowOf } from '../../../../../src/gossip/core/state/maps/peer-state.js'
import { ExpiryDeadlines } from '../../../../../src/gossip/core/state/maps/deadlines.js'
import { ExpiryHolds } from '../../../../../src/gossip/core/state/maps/expiry-holds.js'
import { MutableReplica } from '../../../../../src/gossip/core/state/peers/replica.js'
import { jsonSizes } from '../../../../../src/gossip/network/wire/peer-state.js'
import { at, testSettings } from '../../support/settings.js'
import { deleted, delta, expired, liveMap, replicaOf, set } from '../../support/make.js'

const told = (changes: readonly { kind: string; key: string; version: number }[]): string[] =>
  changes.map(({ kind, key, version }) => `${kind} ${key}@${version}`)

/** Creates a replica at version 4. In these tests, the writer is at version 10 with GC version 6. */
const behind = () => replicaOf(delta({ entries: [set(1, 'a'), set(2, 'b'), set(3, 'c'), set(4, 'd')] }))

describe('a resync', () => {
  it('keeps the old values visible, and reports its progress and goal in the digest row', () => {
    const replica = behind()
    const applied = replica.apply(
      delta({ gcVersion: 6, entries: [set(3, 'c')], toVersion: 3, senderMaxVersion: 10 }),
      100,
      0,
    )
    expect(applied.changes).toEqual([])
    expect(liveMap(replica.entries)).toEqual({ a: 1, b: 2, c: 3, d: 4 })
    expect(digestRowOf(replica, 0)).toMatchObject({ maxVersion: 3, gcVersion: 10 })
  })

  it('emits writes in version order, then deletions for keys whose tombstones were collected', () => {
    const replica = behind()
    replica.apply(delta({ gcVersion: 6, entries: [set(3, 'c')], toVersion: 3, senderMaxVersion: 10 }), 100, 0)
    const rest = delta({ fromVersion: 3, gcVersion: 6, entries: [set(5, 'd'), deleted(8, 'b'), set(10, 'e')] })
    const applied = replica.apply(rest, 100, 0)
    expect(told(applied.changes)).toEqual(['set d@5', 'deleted b@8', 'set e@10', 'deleted a@10'])
    expect([replica.maxVersion, replica.gcVersion, replica.resync]).toEqual([10, 6, undefined])
  })

  it('only starts with a delta from version 0 whose GC version exceeds the local max version', () => {
    const replica = behind()
    replica.apply(delta({ gcVersion: 4, senderMaxVersion: 4 }), 100, 0)
    replica.apply(delta({ fromVersion: 1, gcVersion: 6, entries: [set(7, 'e')] }), 100, 0)
    expect([replica.resync, replica.maxVersion, replica.gcVersion]).toEqual([undefined, 4, 4])
  })

  it.each([
    ['a max version below the goal', { fromVersion: 3, gcVersion: 6, entries: [set(9, 'x')], senderMaxVersion: 9 }],
    ['a gap', { fromVersion: 4, gcVersion: 6, entries: [set(10, 'x')] }],
    [
      'a GC version above the goal, unless it starts from version 0',
      { fromVersion: 3, gcVersion: 11, entries: [set(12, 'x')] },
    ],
  ])('ignores a delta with %s', (_, parts) => {
    const replica = behind()
    replica.apply(delta({ gcVersion: 6, entries: [set(3, 'c')], toVersion: 3, senderMaxVersion: 10 }), 100, 0)
    expect(replica.apply(delta(parts), 100, 0)).toMatchObject({ changes: [] })
    expect(replica.resync).toMatchObject({ maxVersion: 3, goal: 10 })
  })

  it.each([
    ['applies the next part from a sender that has reached the goal', { fromVersion: 3, senderMaxVersion: 10 }, true],
    ['applies an overlapping part', { fromVersion: 0, senderMaxVersion: 10 }, true],
    ['applies one whose GC version equals the goal', { fromVersion: 3, gcVersion: 10, senderMaxVersion: 12 }, true],
    ['ignores one from a sender that is behind the goal', { fromVersion: 3, senderMaxVersion: 9 }, false],
    ['ignores one whose GC version is above the goal', { fromVersion: 3, gcVersion: 11, senderMaxVersion: 12 }, false],
    ['ignores one that leaves a gap', { fromVersion: 4, senderMaxVersion: 10 }, false],
  ])('decides whether to apply each delta: it %s', (_, parts, isContinued) => {
    const replica = behind()
    replica.apply(delta({ gcVersion: 6, entries: [set(3, 'c')], toVersion: 3, senderMaxVersion: 10 }), 100, 0)
    const piece = delta({ gcVersion: 6, toVersion: 9, entries: [set(8, 'x')], ...parts })
    replica.apply(piece, 100, 0)
    expect([replica.resync?.maxVersion, replica.entries.size]).toEqual(isContinued ? [9, 5] : [3, 4])
  })

  it('stops at the key limit, but still accepts writes to existing keys', () => {
    const replica = replicaOf(delta())
    const entries = [set(3, 'a'), set(7, 'b'), set(9, 'c')]
    expect(replica.apply(delta({ gcVersion: 6, entries, senderMaxVersion: 12 }), 2, 0).overKeyLimit).toBe(true)
    expect(replica.resync).toMatchObject({ maxVersion: 8 })
    replica.apply(delta({ fromVersion: 8, gcVersion: 6, entries: [deleted(12, 'a')] }), 2, 0)
    expect(replica).toMatchObject({ maxVersion: 12, wholeVersion: 12, resync: undefined })
  })

  it('ignores an earlier delta that arrives again late', () => {
    const piece = delta({ gcVersion: 6, entries: [set(3, 'a'), set(7, 'b')], toVersion: 7, senderMaxVersion: 12 })
    const next = delta({ fromVersion: 7, gcVersion: 6, entries: [deleted(8, 'a')], senderMaxVersion: 12 })
    const replica = replicaOf(piece, next)
    expect(replica.apply(piece, 100, 0).changes).toEqual([])
    expect(liveMap(replica.entries)).toEqual({ b: 7 })
  })

  it('keeps its goal if the GC version rises but stays below the goal', () => {
    const replica = behind()
    replica.apply(delta({ gcVersion: 6, entries: [set(3, 'c')], toVersion: 3, senderMaxVersion: 10 }), 100, 0)
    replica.apply(
      delta({ fromVersion: 3, gcVersion: 9, entries: [set(7, 'x')], toVersion: 7, senderMaxVersion: 20 }),
      100,
      0,
    )
    expect(replica).toMatchObject({ gcVersion: 9, resync: { goal: 10, maxVersion: 7 } })
    replica.apply(delta({ fromVersion: 7, gcVersion: 8, entries: [set(20, 'y')] }), 100, 0)
    expect([replica.maxVersion, replica.gcVersion]).toEqual([20, 9])
  })

  it("starts over when the writer has collected tombstones beyond the resync's goal", () => {
    const replica = behind()
    replica.apply(delta({ gcVersion: 6, entries: [set(3, 'c')], toVersion: 3, senderMaxVersion: 10 }), 100, 0)
    replica.apply(delta({ gcVersion: 12, entries: [set(2, 'b')], toVersion: 2, senderMaxVersion: 15 }), 100, 0)
    expect(replica).toMatchObject({ gcVersion: 12, resync: { goal: 15, maxVersion: 2 } })
    replica.apply(delta({ fromVersion: 2, gcVersion: 12, entries: [set(15, 'e')] }), 100, 0)
    expect(liveMap(replica.entries)).toEqual({ b: 2, e: 15 })
  })

  it('drops tombstones at or below the GC version', () => {
    const replica = behind()
    replica.apply(delta({ gcVersion: 6, entries: [expired(5, 'a'), expired(6, 'q'), deleted(10, 'b')] }), 100, 0)
    expect([...replica.entries].map(({ key, kind }) => [key, kind])).toEqual([['b', 'deleted']])
  })
})

describe('when the peer rewrites keys during a resync, the resync', () => {
  const part = (fromVersion: number, toVersion: number, senderMaxVersion: number, key = 'e') =>
    delta({ gcVersion: 6, fromVersion, toVersion, senderMaxVersion, entries: [set(toVersion, key)] })
  const first = delta({ gcVersion: 6, entries: [set(3, 'c'), set(4, 'd')], toVersion: 4, senderMaxVersion: 10 })

  /**
   * Creates a replica whose resync has passed its first goal but is still missing `b`, which is now at version 20. The
   * peer has deleted `a`.
   */
  const pastGoal = () => {
    const replica = behind()
    const changes = [first, part(4, 12, 20)].flatMap((each) => replica.apply(each, 100, 0).changes)
    expect(told(changes)).toEqual(['set e@12'])
    return replica
  }

  it("doesn't mistake a key that moved beyond the goal for a deleted one", () => {
    const { changes } = pastGoal().apply(part(12, 20, 20, 'b'), 100, 0)
    expect(told(changes)).toEqual(['set b@20', 'deleted a@20'])
  })

  it("doesn't finish on the last delta from a sender that is missing the rewrites", () => {
    expect(told(pastGoal().apply(part(12, 15, 15), 100, 0).changes)).toEqual(['set e@15'])
  })

  it.each([
    [12, ['set b@20', 'deleted a@20']],
    [13, []],
  ])('continues only if the new copy has seen every collected tombstone (GC version %i)', (gcVersion, changes) => {
    expect(told(pastGoal().apply({ ...part(12, 20, 20, 'b'), gcVersion }, 100, 0).changes)).toEqual(changes)
  })

  it('removes no values while the peer stays ahead', () => {
    const replica = pastGoal()
    for (let version = 20; version < 200; version += 10) replica.apply(part(12, version, version + 10), 100, 0)
    expect(liveMap(replica.entries)).toEqual({ a: 1, b: 2, c: 3, d: 4, e: 190 })
  })
})

describe('finishing a resync', () => {
  const expiring = (remainingMs: number) => set(3, 'k', 'v', remainingMs)
  const swapWith = (visibleMs: number, stagedMs: number, expiredBefore: boolean) => {
    const deadlines = new ExpiryDeadlines()
    const environment = { settings: testSettings, sizes: jsonSizes, now: at(0) }
    const replica = new MutableReplica(delta(), environment, deadlines, new ExpiryHolds(environment))
    replica.apply(delta({ entries: [expiring(visibleMs), set(4, 'd')] }), 100, 0)
    if (expiredBefore) replica.copy.expire(replica.entries.get('k')!)
    const whole = delta({ gcVersion: 6, entries: [expiring(stagedMs), set(10, 'e')] })
    return { replica, deadlines, applied: replica.apply(whole, 100, 0) }
  }

  it("doesn't restore a value that has already expired on this node", () => {
    const { replica, applied } = swapWith(100, 900, true)
    expect(liveMap(replica.entries)).toEqual({ e: 10 })
    expect(told(applied.changes)).toEqual(['set e@10', 'deleted d@10'])
  })

  it("doesn't restore a value that expired without leaving a tombstone", () => {
    const replica = replicaOf(
      delta({ entries: [expiring(100), deleted(4, 'x')] }),
      delta({ fromVersion: 4, gcVersion: 4 }),
    )
    replica.copy.expire(replica.entries.get('k')!)
    expect(replica.entries.get('k')).toBeUndefined()
    replica.apply(delta({ gcVersion: 6, entries: [expiring(900), set(10, 'e')] }), 100, 0)
    expect(liveMap(replica.entries)).toEqual({ e: 10 })
  })

  it.each([
    [100, 900],
    [900, 100],
  ])("keeps a value's original %i ms deadline when it's resent with %i ms left", (here, there) => {
    const { replica, deadlines, applied } = swapWith(here, there, false)
    expect(replica.entries.get('k')?.deadlineMs).toBe(here)
    expect(told(applied.changes)).toEqual(['set e@10', 'deleted d@10'])
    expect(deadlines.takeDue(here, Infinity).map(({ entry }) => entry.key)).toEqual(['k'])
  })

  it.each([100, 900])(
    'keeps the visible value if a delta has a different one for the same version (TTL %i ms)',
    (forMs) => {
      const replica = replicaOf(delta({ entries: [set(1, 'k', 'told', 500), set(4, 'd')] }))
      const another = set(1, 'k', 'another', forMs)
      const { changes } = replica.apply(delta({ gcVersion: 6, entries: [another, set(10, 'e')] }), 100, 0)
      expect(told(changes)).toEqual(['set e@10', 'deleted d@10'])
      expect(replica.entries.get('k')).toMatchObject({ value: 'told', deadlineMs: 500 })
    },
  )
})

describe('a resync delta whose GC version equals its max version (see chitchat 176, 179)', () => {
  it('empties the map, and the replica still accepts the next write', () => {
    const replica = replicaOf(delta({ entries: [set(1, 'a'), set(2, 'b')] }))
    const { changes } = replica.apply(delta({ gcVersion: 4, senderMaxVersion: 4 }), 100, 0)
    expect(changes.map(({ key, kind, version }) => [key, kind, version])).toEqual([
      ['a', 'deleted', 4],
      ['b', 'deleted', 4],
    ])
    expect(replica).toMatchObject({ maxVersion: 4, gcVersion: 4, resync: undefined })
    replica.apply(delta({ fromVersion: 4, gcVersion: 4, entries: [set(5, 'c')] }), 100, 0)
    expect(liveMap(replica.entries)).toEqual({ c: 5 })
  })

  it("completes a new peer's replica immediately", () => {
    const replica = replicaOf(delta({ gcVersion: 4, senderMaxVersion: 4 }))
    expect(replica).toMatchObject({ maxVersion: 4, gcVersion: 4, resync: undefined })
  })
})
