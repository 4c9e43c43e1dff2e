import { AsyncLocalStorage } from 'node:async_hooks'
import * as fc from 'fast-check'
import { clusterFeed, type ClusterFeedMessage, type Gossip } from 'grapevine-rx'
import { createPresence, type Tracked } from 'grapevine-rx/presence'
import { createSharedMap } from 'grapevine-rx/shared-map'
import { SimulatedCluster } from 'grapevine-rx/testing'
import * as t from 'io-ts'
import { type Observable, tap } from 'rxjs'
import { z } from 'zod'
import { Backlog } from '../../../src/gossip/feed/backlog.js'
import type { FeedMap } from '../../../src/gossip/feed/message-parts.js'
import { FeedReader } from '../../../src/integrations/angular/feed-reader.js'
import type { FeedState } from '../../../src/integrations/angular/feed-state.js'
import { VirtualCluster } from '../../support/virtual-cluster.js'

const room = { url: '/?topic=hall', allow: () => true }
const range = (length: number): number[] => Array.from({ length }, (_, i) => i)

const openPage = (feed$: Observable<ClusterFeedMessage>) => {
  const reader = new FeedReader()
  const page = { messages: [] as ClusterFeedMessage[], states: [] as FeedState[] }
  reader.state$.subscribe((state) => page.states.push(state))
  feed$.subscribe((message) => {
    page.messages.push(message)
    reader.receive(message, 0)
  })
  return page
}

const startServer = () => {
  const cluster = new SimulatedCluster()
  const gossip = cluster.start('server')
  const presence = createPresence<number>(gossip)
  cluster.advanceBy(5000)
  return { cluster, gossip, presence }
}

describe('a feed for a busy presence topic', () => {
  const write = fc.record({ id: fc.nat(79), meta: fc.option(fc.nat(2)), isSecret: fc.boolean() })
  const burst = fc.record({ writes: fc.array(write, { maxLength: 300, size: 'max' }), pauseMs: fc.nat(150) })
  type Burst = typeof burst extends fc.Arbitrary<infer T> ? T : never

  /**
   * Plays bursts of presence writes and returns what a client received. Entries with negative metadata are hidden from
   * that client, but visible to a second one. An id can have both a hidden and a visible entry.
   */
  const play = (bursts: readonly Burst[], { hasSecrets }: { hasSecrets: boolean }) => {
    const { cluster, gossip, presence } = startServer()
    if (hasSecrets) openPage(clusterFeed(gossip, { presence: { ...room, from: presence, select: 'all' } }))
    const timesMs: number[] = []
    const feed$ = clusterFeed(gossip, { presence: { ...room, from: presence, select: (meta) => meta >= 0 && meta } })
    const page = openPage(feed$.pipe(tap(() => timesMs.push(cluster.now()))))
    const entries = new Map<string, Tracked<number>>()
    for (const { writes, pauseMs } of bursts) {
      for (const { id, meta, isSecret } of writes.filter(({ isSecret }) => hasSecrets || !isSecret)) {
        const name = `${id} ${isSecret}`
        const entry = entries.get(name)
        if (meta === null) {
          entry?.unsubscribe()
          entries.delete(name)
        } else if (entry === undefined) entries.set(name, presence.track('hall', `${id}`, isSecret ? -1 : meta))
        else entry.update(isSecret ? -1 - meta : meta)
      }
      cluster.advanceBy(pauseMs)
    }
    cluster.advanceBy(100)
    return { ...page, timesMs, list: presence.list('hall') }
  }

  test("converges on the server's list, and hidden changes don't affect its messages or timing [slow]", async () => {
    const isUnaffected = (bursts: Burst[]): void => {
      const alone = play(bursts, { hasSecrets: false })
      const shown = alone.states.at(-1)?.presence.get('hall') ?? []
      expect([...shown]).toEqual(alone.list.items.map(({ id, metas }) => [id, metas]))
      expect(play(bursts, { hasSecrets: true })).toMatchObject({ messages: alone.messages, timesMs: alone.timesMs })
    }
    await fc.assert(fc.property(fc.array(burst, { minLength: 1 }), isUnaffected), { numRuns: 40 })
  })

  test.each(['a presence instance', 'a wrapper with its own lists'])(
    'filters only the first 32 changes of a burst immediately, if "from" is %s',
    (source) => {
      const { cluster, gossip, presence } = startServer()
      const list = (topic: string) => {
        const real = presence.list(topic)
        const { size, items } = real
        return {
          size,
          items,
          has: real.has.bind(real),
          get: real.get.bind(real),
          [Symbol.iterator]: () => items.values(),
        }
      }
      const from = source === 'a presence instance' ? presence : { ...presence, list }
      const select = jest.fn((meta: number) => meta)
      const leaving = presence.track('hall', 'leaving', 1)
      const { states } = openPage(clusterFeed(gossip, { presence: { ...room, from, select } }))
      select.mockClear()
      for (const id of range(100)) presence.track('hall', `${id}`, 1)
      leaving.unsubscribe()
      expect(select).toHaveBeenCalledTimes(32)
      cluster.advanceBy(100)
      presence.track('hall', 'late', 1)
      cluster.advanceBy(100)
      expect(states.slice(1).map((state) => state.presence.get('hall')?.size)).toEqual([1, 100, 101])
    },
  )
})

test("a value is decoded once for all clients, outside their request contexts, and encoded in each client's context", () => {
  const request = new AsyncLocalStorage<string>()
  const Names = t.array(t.string)
  const withUser = (names: string[]): string[] => names.concat(request.getStore() ?? [])
  const decode = jest.fn((json: unknown) => t.success(withUser(json as string[])))
  const cluster = new SimulatedCluster({
    options: { schema: { names: new t.Type('names', Names.is, decode, withUser) } },
  })
  const gossip = cluster.start('server')
  gossip.set('names', [])
  cluster.advanceBy(5000)
  decode.mockClear()
  const pages = ['ada', 'bob'].map((user) => request.run(user, openPage, clusterFeed(gossip, { keys: 'all' })))
  expect(pages.map(({ messages }) => messages[0]?.values?.[0]?.set[0]?.[1])).toEqual([['ada'], ['bob']])
  expect(decode).toHaveBeenCalledTimes(1)
})

test("a client that mutates its messages, or whose feed fails, doesn't affect other clients", () => {
  const spoil = (part: unknown): void => {
    if (typeof part !== 'object' || part === null) return
    if (part instanceof Date) part.setTime(0)
    for (const child of Object.values(part)) spoil(child)
    Reflect.set(part, 'spoiled', true)
  }
  const cluster = new SimulatedCluster({ options: { schema: { 'lease:*': t.strict({ job: t.string }) } } })
  const [gossip, peer] = cluster.startMany(['server', 'peer'])
  const from = createSharedMap(gossip, 'map', { schema: { day: z.string().transform((day) => new Date(day)) } })
  cluster.advanceBy(5000)
  const feed$ = clusterFeed(gossip, { keys: 'all', maps: { map: { from, keys: 'all' } } })
  const error = jest.fn()
  const broken = { isReady: true, changes$: from.changes$, keys: () => [], get: () => JSON.parse('') as unknown }
  clusterFeed(gossip, { maps: { map: { from: broken as never, keys: 'all' } } }).subscribe({ error })
  feed$.subscribe(spoil)
  const { messages } = openPage(feed$)
  from.set('day', '2027-01-02')
  for (const node of [gossip, peer]) node.set('lease:a', { job: 'report' }, { ttlMs: 1000 })
  cluster.advanceBy(500)
  cluster.crash('peer')
  cluster.advanceBy(20_000)
  const text = JSON.stringify(messages)
  for (const part of ['2027-01-02', 'report', 'expired', 'lastFailure']) expect(text).toContain(part)
  expect(text).not.toContain('spoiled')
  expect(error).toHaveBeenCalledTimes(1)
})

test('an overloaded server sends keep-alives before and during snapshots, and no client sees a partial map [slow]', async () => {
  const cluster = new VirtualCluster()
  let blockedMs = 0
  const clock = () => ({ monotonicMs: cluster.nowMs + blockedMs, wallMs: cluster.nowMs + blockedMs })
  const gossip: Gossip = cluster.make('server', {}, { clock })
  const from = createSharedMap(gossip, 'map')
  await cluster.until(gossip.start())
  cluster.run(5000)
  for (const key of range(2100)) from.set(`${key}`, 1)
  const slowFilter = (): boolean => {
    blockedMs += 1
    return true
  }
  const silencesMs: number[] = []
  const pages = range(30).map(() => {
    let lastMs = blockedMs
    const noteSilence = (): void => {
      silencesMs.push(blockedMs - lastMs)
      lastMs = blockedMs
    }
    return openPage(clusterFeed(gossip, { maps: { map: { from, keys: slowFilter } } }).pipe(tap(noteSilence)))
  })
  cluster.run(100)
  // Each turn sends two parts that take a second each, and a keep-alive may have just missed the previous turn.
  expect(Math.max(...silencesMs)).toBeLessThan(15_000)
  const keepAlives = pages.flatMap(({ messages }) => messages).filter(({ maps }) => maps === undefined)
  expect(keepAlives).toContainEqual({ format: 1, kind: 'all', hasMore: true })
  expect(keepAlives).toContainEqual({ kind: 'changes', hasMore: true })
  const sizes = pages.map(({ states }) => [...new Set(states.slice(1).map(({ maps }) => maps.get('map')?.size))])
  expect(sizes).toEqual(pages.map(() => [2100]))
})

test.each([
  { waitedMs: 5001, snapshotMs: 0, snapshotSize: 0, isWhole: true },
  { waitedMs: 5000, snapshotMs: 0, snapshotSize: 0, isWhole: false },
  { waitedMs: 5001, snapshotMs: 0, snapshotSize: 1001, isWhole: false },
  { waitedMs: 20_000, snapshotMs: 30_000, snapshotSize: 0, isWhole: false },
  { waitedMs: 65_000, snapshotMs: 30_000, snapshotSize: 0, isWhole: false },
  { waitedMs: 65_001, snapshotMs: 30_000, snapshotSize: 0, isWhole: true },
])("Backlog falls back to a snapshot only if it's both overdue and over its key limit: %j", (row) => {
  const now = { monotonicMs: 0, wallMs: 0 }
  const backlog = new Backlog(
    () => now,
    () => undefined,
  )
  const map: FeedMap = { list: 'maps', name: 'jobs', isIncomplete: false, keys: () => [], read: () => ({}) }
  backlog.addMap(map)
  backlog.take('all')
  for (const job of range(1000)) backlog.addKey(map, `${job}`, 'absent')
  now.monotonicMs = row.snapshotMs
  if (row.snapshotMs < row.waitedMs) backlog.finish({ snapshotKeyCount: row.snapshotSize })
  now.monotonicMs = row.waitedMs
  backlog.addKey(map, 'last', 'absent')
  expect(backlog.take('changes').read()?.maps?.[0]?.isWhole).toBe(row.isWhole)
})

test('JSON escape sequences count toward the size of a snapshot part', () => {
  const { cluster, gossip } = startServer()
  const from = createSharedMap(gossip, 'map')
  cluster.advanceBy(5000)
  for (const key of range(10)) from.set(`${key}`, '\u0001'.repeat(10_000))
  expect(
    openPage(clusterFeed(gossip, { maps: { map: { from, keys: 'all' } } })).messages[0]?.maps?.[0]?.set,
  ).toHaveLength(5)
})
