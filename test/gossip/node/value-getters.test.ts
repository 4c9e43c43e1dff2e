import * as fc from 'fast-check'
import * as t from 'io-ts'
import { type Observable, take } from 'rxjs'
import { createGossip, type Gossip, type ValuesOptions } from '../../../src/gossip/index.js'
import { hostFor } from '../../../src/gossip/for-features.js'
import { SimulatedCluster } from '../../../src/tools/testing/index.js'
import { record } from '../../support/virtual-cluster.js'

const setUp = () => {
  const cluster = new SimulatedCluster()
  const [a, b] = cluster.startMany(['a', 'b'])
  cluster.advanceBy(5000)
  return { cluster, a, b }
}

/** Reads a key's values without `values` or `family`. */
const expectedValues = (gossip: Gossip, key: string, { includeDraining = true }: ValuesOptions) =>
  [...gossip.members.values()]
    .filter(({ status, isDraining }) => status === 'alive' && (includeDraining || !isDraining))
    .map(({ name }) => [name, gossip.value(name, key)])
    .filter(([, value]) => value !== undefined)

test('values and family match the other getters inside every subscriber and between steps', async () => {
  const actions = {
    set: (cluster, name) => cluster.gossip(name).set('room:1', cluster.random()),
    lease: (cluster, name) => cluster.gossip(name).set('room:1', 'leased', { ttlMs: 700 }),
    delete: (cluster, name) => cluster.gossip(name).delete('room:1'),
    other: (cluster, name) => cluster.gossip(name).set('load', cluster.random()),
    standDown: (cluster, name) => cluster.gossip(name).standDown('maintenance'),
    restart: (cluster) => cluster.restart('b'),
  } satisfies Record<string, (cluster: SimulatedCluster, name: string) => unknown>
  const names = Object.keys(actions) as (keyof typeof actions)[]
  const steps = fc.array(
    fc.tuple(fc.constantFrom(...names), fc.constantFrom('a', 'b'), fc.constantFrom(0, 300, 1000)),
    { minLength: 8, maxLength: 16 },
  )
  await fc.assert(
    fc.property(steps, fc.boolean(), (history, includeDraining) => {
      const { cluster, a } = setUp()
      const options = { includeDraining }
      const reads: unknown[] = []
      const expected: unknown[] = []
      const read = (): void => {
        const values = expectedValues(a, 'room:1', options)
        expected.push([values, values])
        reads.push([[...a.values('room:1', options)], [...(a.family('room:*', options).get('room:1') ?? [])]])
      }
      read()
      // The first streams emit before the open tables have caught up.
      const streams: Observable<unknown>[] = [
        hostFor(a).steps$,
        a.members$,
        a.values$('room:1'),
        a.values$('room:1', options),
        a.family$('room:*', options),
        a.updates$,
      ]
      for (const stream$ of streams) stream$.subscribe(read)
      for (const [action, name, waitMs] of history) {
        actions[action](cluster, name)
        cluster.advanceBy(waitMs)
        read()
      }
      expect(reads).toEqual(expected)
    }),
    { numRuns: 25 },
  )
})

describe.each<[string, (gossip: Gossip) => ReadonlyMap<string, unknown>, (gossip: Gossip) => Observable<unknown>]>([
  ['values', (gossip) => gossip.values('room:1'), (gossip) => gossip.values$('room:1')],
  ['family', (gossip) => gossip.family('room:*'), (gossip) => gossip.family$('room:*')],
])('%s', (_, read, follow$) => {
  test('returns the map that its stream last emitted until something changes, even inside other subscribers', () => {
    const { cluster, a, b } = setUp()
    const inside = record(a.values$('load'), () => read(a))
    a.set('room:1', { players: 1 })
    const emitted = record(follow$(a))
    b.set('load', 1)
    cluster.advanceBy(3000)
    expect(inside[1]).toBe(emitted[0])
    expect(read(a)).toBe(emitted[0])
    b.set('room:1', { players: 2 })
    cluster.advanceBy(500)
    expect(read(a)).toBe(emitted[1])
    expect(emitted[1]).not.toEqual(emitted[0])
  })

  test('uses a table that was opened in the middle of a step, after the first one has closed', () => {
    const { a } = setUp()
    let emitted: unknown[] = []
    hostFor(a)
      .steps$.pipe(take(1))
      .subscribe(() => {
        emitted = record(follow$(a))
      })
    const first = follow$(a).subscribe()
    a.set('room:1', 1)
    first.unsubscribe()
    expect(read(a).size).toBe(1)
    expect(read(a)).toBe(emitted.at(-1))
  })

  test('hides an own value as soon as its TTL has run out, before any timer fires', () => {
    const { cluster, a } = setUp()
    a.set('room:1', 1, { ttlMs: 500 })
    follow$(a).subscribe()
    cluster.pause('a')
    cluster.advanceBy(400)
    expect(read(a).size).toBe(1)
    cluster.advanceBy(200)
    expect(read(a).size).toBe(0)
  })

  test('matches its stream before start and after stop', async () => {
    const cluster = new SimulatedCluster()
    const a = cluster.prepare('a')
    a.set('room:1', 1)
    expect([read(a).size, [...read(a)]]).toEqual([0, record(follow$(a), (map) => [...(map as Iterable<unknown>)])[0]])
    cluster.run('a')
    await cluster.settle(a.stop())
    expect([read(a).size, [...read(a)]]).toEqual([1, record(follow$(a), (map) => [...(map as Iterable<unknown>)])[0]])
  })
})

test.each<['values' | 'family', unknown, unknown]>([
  ['values', 'room:*', undefined],
  ['values', 'unknown', undefined],
  ['values', 7, undefined],
  ['values', '\0draining', undefined],
  ['values', 'load', { rol: 'server' }],
  ['family', 'load', undefined],
  ['family', 'a*b*', undefined],
  ['family', 'unknown:*', undefined],
  ['family', 'room:*', 'server'],
])('%s(%j, %j) throws what its stream throws, under its own name', (method, key, options) => {
  const gossip = createGossip({ cluster: 'test', schema: { load: t.number, 'room:*': t.number } })
  const errorOf = (name: typeof method | `${typeof method}$`): string | undefined => {
    try {
      ;(gossip[name] as (...args: unknown[]) => unknown)(key, options)
      return undefined
    } catch (cause) {
      return String(cause)
    }
  }
  expect(errorOf(method)).toMatch(/^(Config|Value|UnknownKey)Error/)
  expect(errorOf(method)).toBe(errorOf(`${method}$`)?.replaceAll('$', ''))
})
