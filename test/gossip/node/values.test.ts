import * as t from 'io-ts'
import { z } from 'zod'
import { SimulatedCluster } from '../../../src/tools/testing/index.js'
import { record, VirtualCluster } from '../../support/virtual-cluster.js'

type Doc = { list: number[]; at: { n: number } }

let cluster: VirtualCluster
beforeEach(() => {
  cluster = new VirtualCluster()
})
afterEach(() => cluster.stop())

describe('peers$', () => {
  test('emits the current peers, then each change, and completes on stop', async () => {
    const { a, b } = await cluster.trio()
    const statuses = record(a.peers$, (peers) =>
      [...peers.values()].map(({ name, status }) => `${name} ${status}`).sort(),
    )
    expect(statuses).toEqual([['b alive', 'c alive']])
    await b.leave()
    cluster.run(5000)
    expect(statuses).toEqual([
      ['b alive', 'c alive'],
      ['b left', 'c alive'],
    ])
    await a.stop()
    expect(statuses.at(-1)).toBe('end')
  })

  test("includes each peer's name, address, status, generation and `since` time", async () => {
    const { a, b } = await cluster.trio()
    const { name, address, status, generation, since } = a.peers.get('b')!
    expect({ name, address, status }).toEqual({ name: 'b', address: b.address, status: 'alive' })
    expect(generation).toBeGreaterThan(1e15)
    expect(since).toBeLessThan(cluster.nowMs)
    await b.leave()
    cluster.run(2)
    expect(a.peers.get('b')).toMatchObject({ status: 'left', since: expect.closeTo(cluster.nowMs, -1) as number })
  })

  test("keeps a peer's `since` despite clock noise when another peer joins, but follows a clock jump", async () => {
    const startMs = cluster.nowMs
    let errorMs = 0
    const clock = () => ({ monotonicMs: cluster.nowMs - startMs, wallMs: cluster.nowMs + errorMs })
    const a = cluster.make('a', {}, { clock })
    await cluster.until(a.start())
    await cluster.start('b', { seeds: ['a:9000'] })
    cluster.run(3000)
    const { since } = a.peers.get('b')!
    errorMs = 2
    await cluster.start('c', { seeds: ['a:9000'] })
    cluster.run(3000)
    expect([a.peers.size, a.peers.get('b')?.since]).toEqual([2, since])
    errorMs = 500
    expect(a.peers.get('b')?.since).toBe(since + 500)
  })
})

describe('values$', () => {
  test("doesn't validate the other members' values again when one member writes", async () => {
    const validated = new Set<number>()
    const load = z.number().refine((value) => validated.add(value))
    const simulated = new SimulatedCluster({ options: { schema: { load } } })
    const [a, b, c] = simulated.startMany(['a', 'b', 'c'])
    for (const [value, node] of [a, b, c].entries()) node.set('load', value)
    simulated.advanceBy(5000)
    const seen = record(a.values$('load'), (map) => [...map.values()])
    validated.clear()
    a.set('load', 7)
    expect(seen.at(-1)).toEqual([7, 1, 2])
    expect([...validated]).toEqual([7])
  })

  test("includes a value's new property order in the next map if a renewal only reorders the properties", () => {
    const simulated = new SimulatedCluster()
    const [a, b] = simulated.startMany(['a', 'b'])
    const seen = record(a.values$('scores'), (map) => JSON.stringify([...map.values()]))
    b.set('scores', { x: 1, y: 1 })
    simulated.advanceBy(5000)
    b.set('scores', { y: 1, x: 1 }, { ttlMs: 60_000 })
    simulated.advanceBy(5000)
    a.set('scores', {})
    expect(seen).toEqual(['[]', '[{"x":1,"y":1}]', '[{},{"y":1,"x":1}]'])
  })

  test('includes this node, so all nodes emit the same map in the same order', async () => {
    const { a, b, c } = await cluster.trio()
    const seen = [a, b, c].map((node) => record(node.values$('load'), (map) => JSON.stringify([...map])))
    for (const [load, node] of [c, a, b].entries()) node.set('load', load)
    cluster.run(5000)
    expect(seen.map((maps) => maps.at(-1))).toEqual(Array(3).fill('[["a",1],["b",2],["c",0]]'))
  })

  test("emits when this node's own value is set, is deleted or expires", async () => {
    const a = cluster.make('a')
    a.set('load', 1)
    const values = record(a.values$('load'), (map) => Object.fromEntries(map))
    await cluster.until(a.start())
    a.set('load', 1)
    a.delete('load')
    a.set('load', 2, { ttlMs: 100 })
    cluster.run(100)
    expect(values).toEqual([{}, { a: 1 }, {}, { a: 2 }, {}])
  })

  test("excludes an observer's own writes, which no member receives", async () => {
    const observer = await cluster.start('observer', { observer: true, seeds: 'a:9000' })
    observer.set('load', 1)
    expect(record(observer.values$('load'))).toEqual([new Map()])
  })

  test('emits the current values, then each change, then completes', async () => {
    const { a, b, c } = await cluster.trio()
    b.set('load', 1)
    cluster.run(5000)
    const values = record(a.values$('load'), (map) => Object.fromEntries(map))
    expect(values).toEqual([{ b: 1 }])
    c.set('load', 2)
    cluster.run(5000)
    b.set('load', 3)
    cluster.run(5000)
    c.delete('load')
    cluster.run(5000)
    await a.stop()
    expect(values).toEqual([{ b: 1 }, { b: 1, c: 2 }, { b: 3, c: 2 }, { b: 3 }, 'end'])
  })

  test('excludes peers that failed or left', async () => {
    const { a, b, c } = await cluster.trio()
    b.set('load', 1)
    c.set('load', 2)
    cluster.run(5000)
    const values = record(a.values$('load'), (map) => Object.fromEntries(map))
    await b.leave()
    cluster.run(5000)
    await c.stop()
    cluster.run(60_000)
    expect(values).toEqual([{ b: 1, c: 2 }, { c: 2 }, {}])
    expect(a.value('c', 'load')).toBe(2) // the last known value is still readable
  })

  test('does not emit while the values of its key are unchanged', async () => {
    const { a, b } = await cluster.trio()
    const values = record(a.values$('load'), (map) => Object.fromEntries(map))
    b.set('other', 1)
    await cluster.start('d', { seeds: ['a:9000'] })
    cluster.run(8000)
    expect(a.peers.size).toBe(3)
    expect(values).toEqual([{}])
  })

  test('does not emit when a value is only renewed', async () => {
    const { a, b } = await cluster.trio()
    const values = record(a.values$('lease'), (map) => Object.fromEntries(map))
    const updates = record(a.updates$)
    for (let i = 0; i < 3; i++) {
      b.set('lease', ['me'], cluster.nowMs + 60_000)
      cluster.run(5000)
    }
    expect(updates).toHaveLength(3)
    expect(values).toEqual([{}, { b: ['me'] }])
  })

  test.each(['valueOf', 'toString', 'constructor'])(
    'correctly compares values that have a property named %s',
    async (name) => {
      const { a, b } = await cluster.trio()
      const values = record(a.values$('doc'), (map) => map.get('b'))
      for (const value of [1, 2, 2]) {
        b.set('doc', { [name]: value })
        cluster.run(5000)
      }
      expect(values).toEqual([undefined, { [name]: 1 }, { [name]: 2 }])
    },
  )

  test('removes a value when it expires', async () => {
    const { a, b } = await cluster.trio()
    const values = record(a.values$('lease'), (map) => Object.fromEntries(map))
    b.set('lease', 'me', cluster.nowMs + 6000)
    cluster.run(5000)
    expect(values).toEqual([{}, { b: 'me' }])
    cluster.run(1010)
    expect(values).toEqual([{}, { b: 'me' }, {}])
  })
})

describe('pressure$', () => {
  test('stops emitting some time after the last write [slow]', async () => {
    const { a } = await cluster.trio()
    const pressures = record(a.pressure$, ({ wantedPerSecond }) => wantedPerSecond)
    a.set('load', 1)
    cluster.run(60_000)
    const told = [...pressures]
    expect(told[1]).toBeGreaterThan(0)
    expect(told.at(-1)).toBe(0)
    expect(told).toHaveLength(21) // once on subscription, then once per heartbeat for 20 s
    cluster.run(60_000)
    expect(pressures).toEqual(told)
  })
})

describe('reading values:', () => {
  test('get, value and entries return the published values', async () => {
    const { a, b } = await cluster.trio()
    b.set('load', 1)
    b.set('role', ['api'])
    cluster.run(5000)
    expect(b.get('load')).toBe(1)
    expect(a.value('b', 'role')).toEqual(['api'])
    expect(Object.fromEntries(a.entries('b'))).toEqual({ load: 1, role: ['api'] })
    expect([a.get('load'), a.value('c', 'load'), a.value('nobody', 'load')]).toEqual([undefined, undefined, undefined])
    expect([a.entries('nobody').size, b.value('b', 'load')]).toEqual([0, 1]) // a node can read its own values by name
  })

  test.each<[string, object]>([
    ['without a schema', {}],
    ['with a schema', { schema: { doc: t.type({ list: t.array(t.number), at: t.type({ n: t.number }) }) } }],
    [
      'with a schema that copies its input',
      { schema: { doc: z.object({ list: z.array(z.number()), at: z.object({ n: z.number() }) }) } },
    ],
  ])('%s, the returned values are deeply frozen', async (_, options) => {
    const a = await cluster.start('a', options)
    const b = await cluster.start('b', { ...options, seeds: ['a:9000'] })
    const read: Doc[] = []
    b.updates$.subscribe(({ value, previous }) => read.push(...([value, previous] as unknown as Doc[])))
    b.values$('doc').subscribe((having) => read.push(...(having.values() as unknown as Iterable<Doc>)))
    const doc: Doc = { list: [3, 1, 2], at: { n: 1 } }
    a.set('doc', doc)
    read.push(a.get('doc') as unknown as Doc)
    cluster.run(5000)
    a.set('doc', { ...doc, at: { n: 2 } })
    cluster.run(5000)
    read.push(b.value('a', 'doc') as unknown as Doc, b.entries('a').get('doc') as unknown as Doc)
    for (const seen of read.filter((each) => (each as Doc | undefined) !== undefined)) {
      expect(() => seen.list.sort()).toThrow(TypeError)
      expect(() => {
        seen.at.n = 3
      }).toThrow(TypeError)
      expect(() => delete (seen as Partial<Doc>).at).toThrow(TypeError)
    }
    expect(read).toHaveLength(9)
    expect(doc).toEqual({ list: [3, 1, 2], at: { n: 1 } }) // the caller's object is left untouched
    doc.list.push(4)
    await a.stop()
    const c = await cluster.start('c', { seeds: ['b:9000'] })
    cluster.run(5000)
    expect(c.value('a', 'doc')).toEqual({ list: [3, 1, 2], at: { n: 2 } })
  })
})

test('a value set before start expires on time, both locally and on a peer', async () => {
  const b = await cluster.start('b')
  const a = cluster.make('a', { seeds: ['b:9000'] })
  const expiresAt = cluster.nowMs + 10_000
  a.set('lease', 'mine', expiresAt)
  cluster.run(4000)
  await cluster.until(a.start())
  cluster.run(expiresAt - cluster.nowMs - 100)
  expect([a.get('lease'), b.value('a', 'lease')]).toEqual(['mine', 'mine'])
  cluster.run(200)
  expect([a.get('lease'), b.value('a', 'lease')]).toEqual([undefined, undefined])
})
