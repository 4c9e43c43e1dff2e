import type { Entry } from '../../../src/core/state/entry.js'
import { TombstoneQueue } from '../../../src/core/state/own-peer.js'
import { VersionedMap } from '../../../src/core/state/versioned-map.js'

const tombstone = (version: number, key: string): Entry => ({
  key,
  version,
  kind: 'deleted',
  value: null,
  deadlineMs: Infinity,
  bytes: 10,
})

const make = () => {
  const entries = new VersionedMap()
  const tombstones = new TombstoneQueue(entries)
  const bury = (version: number, key: string, sinceMs: number): void => {
    const entry = tombstone(version, key)
    entries.put(entry)
    tombstones.add(entry, sinceMs)
  }
  return { entries, tombstones, bury }
}

describe('queued tombstones', () => {
  it('give the collectable version for a time', () => {
    const { tombstones, bury } = make()
    bury(2, 'a', 10)
    bury(4, 'b', 20)
    bury(6, 'c', 30)
    expect([9, 10, 20, 29, 30].map((ms) => tombstones.collectableVersion(ms))).toEqual([0, 2, 4, 4, 6])
  })

  it('of expired values may be out of version order', () => {
    const { entries, tombstones, bury } = make()
    for (const version of [1, 2, 3]) entries.put({ ...tombstone(version, `k${version}`), kind: 'set' })
    bury(4, 'deleted', 10)
    const expired = tombstone(2, 'k2')
    entries.replace(entries.get('k2')!, expired)
    tombstones.add(expired, 20)
    expect([10, 20].map((ms) => tombstones.collectableVersion(ms))).toEqual([0, 4])
  })

  it('stay few if one key is set and deleted repeatedly', () => {
    const { tombstones, bury } = make()
    for (let version = 1; version <= 10_000; version++) bury(version, 'k', version)
    expect(tombstones.size).toBeLessThan(20)
    expect(tombstones.collectableVersion(10_000)).toBe(10_000)
  })
})
