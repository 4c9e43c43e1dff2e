import { isStatusNewer, isBehind, missingDelta } from '../../../src/gossip/core/state/digests/comparison.js'
import type { Replica } from '../../../src/gossip/core/state/peers/replica.js'
import { delta, replicaOf, row, set } from '../core/support/make.js'
import { generationAt } from '../core/support/settings.js'

/** Returns a replica with `maxVersion` 10 and `gcVersion` 6. */
const holding = (): Replica =>
  replicaOf(delta({ entries: [set(2, 'a'), set(8, 'b'), set(10, 'c')] }), delta({ fromVersion: 10, gcVersion: 6 }))

const lack = (...args: Parameters<typeof row>): unknown => {
  const found = missingDelta(holding(), row(...args))
  return found === undefined ? undefined : [found.fromVersion, found.isWholeMap]
}

describe("Scuttlebutt reconciliation (section 3.2): a digest's sender", () => {
  it('gets no delta if its versions equal the local ones', () => {
    expect(lack({ maxVersion: 10, gcVersion: 6 })).toBeUndefined()
  })

  it('gets the writes newer than its maxVersion', () => {
    expect(lack({ maxVersion: 8, gcVersion: 0 })).toEqual([8, false])
    expect(lack({ maxVersion: 6, gcVersion: 5 })).toEqual([6, false])
  })

  it('gets the whole map if its maxVersion and gcVersion are both below the local gcVersion', () => {
    expect(lack({ maxVersion: 5, gcVersion: 5 })).toEqual([0, true])
    expect(lack({ maxVersion: 0, gcVersion: 0 })).toEqual([0, true])
  })

  it("gets the rest of the map if it's in the middle of a resync", () => {
    expect(lack({ maxVersion: 3, gcVersion: 9 })).toEqual([3, true])
    expect(lack({ maxVersion: 0, gcVersion: 6 })).toEqual([0, true])
    expect(lack({ maxVersion: 8, gcVersion: 10 })).toEqual([8, true])
  })

  it('gets no delta if its resync target is above the local maxVersion', () => {
    expect(lack({ maxVersion: 3, gcVersion: 11 })).toBeUndefined()
  })

  it('gets the whole map again if its resync target is below the local gcVersion', () => {
    expect(lack({ maxVersion: 3, gcVersion: 5 })).toEqual([0, true])
  })

  it('gets only the newer gcVersion if the maxVersions are equal', () => {
    expect(lack({ maxVersion: 10, gcVersion: 5 })).toEqual([10, false])
  })

  it('gets no delta if it is ahead', () => {
    expect(lack({ maxVersion: 11, gcVersion: 2 })).toBeUndefined()
    expect(lack({ generation: generationAt(1) })).toBeUndefined()
  })

  it("gets the whole map, even if empty, for a peer or generation that it doesn't know", () => {
    const empty = replicaOf(delta())
    expect(missingDelta(empty, undefined)).toMatchObject({ fromVersion: 0, isWholeMap: true })
    expect(missingDelta(empty, row({ generation: 0 }))).toMatchObject({ fromVersion: 0, isWholeMap: true })
    expect(missingDelta(empty, row({ generation: generationAt(-1), maxVersion: 99 }))).toMatchObject({
      fromVersion: 0,
      isWholeMap: true,
    })
  })

  it('gets at most an introduction to the peer while the local replica is resyncing', () => {
    const replica = replicaOf(delta({ entries: [set(1, 'a')] }))
    replica.apply(delta({ gcVersion: 5, entries: [set(6, 'b')], toVersion: 6, senderMaxVersion: 9 }), 10, 0)
    expect(replica.resync).toBeDefined()
    expect(missingDelta(replica, row())).toBeUndefined()
    for (const unknown of [undefined, row({ generation: replica.generation - 1 })]) {
      expect(missingDelta(replica, unknown)).toEqual({
        peer: replica,
        fromVersion: replica.maxVersion,
        isWholeMap: true,
        isUnknownPeer: true,
      })
    }
  })
})

describe('Scuttlebutt reconciliation (section 3.2):', () => {
  it.each([
    ['a later generation', { generation: generationAt(1) }, true],
    ['an earlier generation', { generation: generationAt(-1), maxVersion: 99 }, false],
    ['a higher maxVersion', { maxVersion: 11 }, true],
    ['a lower maxVersion but a higher gcVersion', { maxVersion: 9, gcVersion: 9 }, false],
    ['an equal maxVersion and a higher gcVersion', { maxVersion: 10, gcVersion: 7 }, true],
    ['the same versions', { maxVersion: 10, gcVersion: 6 }, false],
  ])('isBehind tells whether the replica is behind a digest row with %s', (_, theirs, behind) => {
    expect(isBehind(holding(), row(theirs))).toBe(behind)
  })

  it("isBehind uses the resync's progress while a resync is running", () => {
    const replica = holding()
    replica.apply(delta({ gcVersion: 15, entries: [set(12, 'x')], toVersion: 12, senderMaxVersion: 20 }), 10, 0)
    expect(replica.resync).toBeDefined()
    expect(isBehind(replica, row({ maxVersion: 13 }))).toBe(true)
    expect(isBehind(replica, row({ maxVersion: 12, gcVersion: 19 }))).toBe(false)
  })

  it('isStatusNewer detects a higher heartbeat or a leave within the same generation', () => {
    const alive = replicaOf(delta({ heartbeat: 5 }))
    expect(isStatusNewer(alive, row({ heartbeat: 4 }))).toBe(true)
    expect(isStatusNewer(alive, row({ heartbeat: 5 }))).toBe(false)
    expect(isStatusNewer(alive, row({ heartbeat: 4, generation: generationAt(1) }))).toBe(false)
    alive.status = 'left'
    expect(isStatusNewer(alive, row({ heartbeat: 5 }))).toBe(true)
    expect(isStatusNewer(alive, row({ heartbeat: 5, status: 'left' }))).toBe(false)
  })
})
