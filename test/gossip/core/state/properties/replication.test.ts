import * as fc from 'fast-check'
import type { ReplicaMap } from '../../../../../src/gossip/core/state/maps/copy.js'
import { liveMap } from '../../support/make.js'
import { step, Story, type Step } from './story.js'

const steps = fc.array(step, { minLength: 40, maxLength: 120, size: 'max' })

/** Runs random sequences of steps, calling `check` on each story once it has finished. */
const forAllStories = (check: (story: Story) => void, parameters = {}): Promise<void> =>
  fc.assert(
    fc.property(steps, (all) => {
      const story = new Story()
      for (const each of all) story.take(each)
      check(story)
    }),
    { numRuns: 100, ...parameters },
  )

describe('under any mix of writes, expiry, GC, truncation, loss, duplication and reordering,', () => {
  it('versions never decrease', async () => {
    await fc.assert(
      fc.property(steps, (all) => {
        const story = new Story()
        const positions = new WeakMap<object, number>()
        return all.every((each) => {
          story.take(each)
          return [...story.copies.values()].every(({ replica }) => {
            const { resync, maxVersion } = replica
            // A story has fewer than 1,000 versions, so (goal, progress) can be packed into one comparable number.
            const position = 1000 * (resync?.goal ?? maxVersion) + (resync?.maxVersion ?? maxVersion)
            const before = positions.get(replica) ?? 0
            positions.set(replica, position)
            return position >= before
          })
        })
      }),
    )
  })

  it("a replica's version invariants hold, even at its key limit or after it stops waiting to catch up", async () => {
    const isOrdered = ({ wholeVersion, gcVersion, maxVersion, resync }: Readonly<ReplicaMap>): boolean => {
      if (wholeVersion > maxVersion) return false
      if (resync === undefined) return gcVersion <= maxVersion
      return resync.maxVersion <= maxVersion && maxVersion <= resync.goal && gcVersion <= resync.goal
    }
    await fc.assert(
      fc.property(steps, fc.constantFrom(Infinity, 2), fc.constantFrom(0, 60_000), (all, maxEntries, waitMs) => {
        const story = new Story(maxEntries)
        return all.every((each) => {
          story.take(each)
          const copies = [...story.copies.values()].map(({ replica }) => replica.copy)
          if (each.kind === 'advance') for (const copy of copies) copy.waited(waitMs)
          return copies.every(isOrdered)
        })
      }),
    )
  })

  it("every replica converges on the writer's values once exchanges are reliable", async () => {
    const syncs = [1, 2, 3].flatMap((to) => Array<Step>(8).fill({ kind: 'sync', from: 0, to }))
    await forAllStories((story) => {
      // Advance past every deadline, because a value that arrived late also expires late.
      for (const each of [...syncs, { kind: 'advance', ms: 100_000 } as const]) story.take(each)
      const { generation, maxVersion, gcVersion, entries } = story.owner
      for (const { replica } of story.copies.values()) {
        expect(replica).toMatchObject({ generation, maxVersion, gcVersion, resync: undefined })
        expect(liveMap(replica.entries)).toEqual(liveMap(entries))
      }
    })
  })

  it('updates are emitted once each, in version order, and replaying them rebuilds the map [slow]', async () => {
    await forAllStories(({ copies }) => {
      for (const { replica, changes } of copies.values()) {
        const versions = changes.filter(({ kind }) => kind !== 'expired').map(({ version }) => version)
        expect(versions).toEqual(versions.toSorted((a, b) => a - b))
        expect(new Set(changes.map(({ kind, key, version }) => `${kind} ${key} ${version}`)).size).toBe(changes.length)
        const lastChanges = new Map(changes.map((change) => [change.key, change])).values()
        expect(liveMap(lastChanges)).toEqual(liveMap(replica.entries))
      }
    })
  })

  it('replicas only show values that were really written, and a removed key only returns with a newer write', async () => {
    await forAllStories(({ copies, written }) => {
      for (const { replica, changes } of copies.values()) {
        const writes = changes.filter(({ kind }) => kind === 'set')
        expect(writes).toMatchObject(writes.map(({ version }) => written.get(`${replica.generation} ${version}`)))
        expect(writes.filter(({ version }, i) => version <= (writes[i - 1]?.version ?? 0))).toEqual([])
      }
    })
  })

  it('the generated stories include resyncs, truncation, deletions, expiries and restarts', async () => {
    const seen = { resync: 0, cut: 0, deleted: 0, expired: 0, restarted: 0 }
    await forAllStories(
      ({ copies, sent }) => {
        const kinds = [...copies.values()].flatMap(({ changes }) => changes.map(({ kind }) => kind))
        const cut = sent.filter(({ toVersion, senderMaxVersion }) => toVersion < senderMaxVersion)
        seen.cut += cut.length
        seen.resync += cut.filter(({ fromVersion, gcVersion }) => fromVersion < gcVersion).length
        for (const kind of ['deleted', 'expired'] as const) seen[kind] += kinds.filter((each) => each === kind).length
        seen.restarted += new Set(sent.map(({ generation }) => generation)).size - 1
      },
      { seed: 42 },
    )
    expect(Object.entries(seen).filter(([, count]) => count <= 10)).toEqual([])
  })
})
