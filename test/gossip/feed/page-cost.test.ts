import { clusterFeed, type Gossip } from 'grapevine-rx'
import type { MapChanges, MemberView } from 'grapevine-rx/angular'
import { createPresence } from 'grapevine-rx/presence'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { map, type Observable } from 'rxjs'
import { EntryLog } from '../../../src/gossip/core/state/maps/entry.js'
import { FeedReader } from '../../../src/integrations/angular/feed-reader.js'
import type { FeedState } from '../../../src/integrations/angular/feed-state.js'
import { updatesOf$ } from '../../../src/integrations/angular/feed-updates.js'
import { valuesSelector } from '../../../src/integrations/angular/feed-values.js'
import { SortedMap } from '../../../src/lib/sorted-map.js'
import { record } from '../../support/virtual-cluster.js'

type Method = (this: unknown, ...args: unknown[]) => unknown

/** Counts the calls of some methods during `work`. Jest's spies would count their own use of `Map`. */
const callsDuring = (work: () => void, methods: readonly (readonly [object, string])[]): number => {
  let calls = 0
  const restores = methods.map(([prototype, name]) => {
    const original = Reflect.get(prototype, name) as Method
    const counted: Method = function (...args) {
      calls += 1
      return original.apply(this, args)
    }
    Reflect.set(prototype, name, counted)
    return () => Reflect.set(prototype, name, original)
  })
  try {
    work()
  } finally {
    for (const restore of restores) restore()
  }
  return calls
}

describe("a page's work for one renewal doesn't grow with the member's keys", () => {
  const generatorPrototype = Object.getPrototypeOf(Object.getPrototypeOf(SortedMap.empty().keys())) as object
  /** Every way to look up, store or iterate over a key. */
  const steps = [
    ...['get', 'has', 'with'].map((name) => [SortedMap.prototype, name] as const),
    ...['get', 'has', 'set'].map((name) => [Map.prototype, name] as const),
    [generatorPrototype, 'next'] as const,
  ]
  const member = { name: 'worker', generation: 1, status: 'alive', roles: [], isReady: true } as unknown as MemberView
  const leases = (count: number, version: number): readonly MapChanges[] => {
    const keys = Array.from({ length: count }, (_, i) => `lease:${i}`)
    const details = keys.map((key) => ({ key, kind: 'set' as const, version }))
    return [{ name: 'worker', isWhole: false, set: keys.map((key) => [key, 1]), deleted: [], details }]
  }

  test.each<[string, (state$: Observable<FeedState>) => Observable<unknown>]>([
    ['a family', map(valuesSelector('lease:*'))],
    ['a single key', map(valuesSelector('lease:7'))],
    ['updates$', updatesOf$],
  ])('for %s', (_, select$) => {
    const reader = new FeedReader()
    const results = record(select$(reader.state$))
    reader.receive({ kind: 'all', members: [member], values: leases(3000, 1) }, 0)
    const countBefore = results.length
    const work = callsDuring(() => reader.receive({ kind: 'changes', values: leases(1, 2) }, 0), steps)
    expect(results).toHaveLength(countBefore + 1)
    expect(work).toBeLessThan(300)
  })
})

test.each<[string, (gossip: Gossip) => unknown]>([
  ['opening a feed with a key family', (gossip) => record(clusterFeed(gossip, { families: ['lease:*'] }))],
  ['entries', (gossip) => [...gossip.entries(gossip.name)]],
])("%s doesn't read presence entries", (_, read) => {
  const workWith = (userCount: number): number => {
    const cluster = new SimulatedCluster()
    const gossip = cluster.start('a')
    const presence = createPresence(gossip)
    cluster.advanceBy(5000)
    for (let i = 0; i < userCount; i++) presence.track('room', `user-${i}`, 1)
    gossip.set('lease:1', 1)
    return callsDuring(() => expect(JSON.stringify(read(gossip))).toContain('lease:1'), [[EntryLog.prototype, 'at']])
  }
  expect(workWith(500)).toBe(workWith(5))
})
