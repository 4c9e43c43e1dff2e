import { clusterFeed, type Gossip, UnknownKeyError, ValueError } from 'grapevine-rx'
import { createMessages } from 'grapevine-rx/messages'
import { SimulatedCluster } from 'grapevine-rx/testing'
import * as t from 'io-ts'
import { EMPTY, merge, type Observable } from 'rxjs'

const record = <T>(stream$: Observable<T>): T[] => {
  const values: T[] = []
  stream$.subscribe((value) => values.push(value))
  return values
}

const startTwo = () => {
  const cluster = new SimulatedCluster({ options: { schema: { load: t.number } } })
  const [a, b] = cluster.startMany(['a', 'b'])
  cluster.advanceBy(5000)
  return { cluster, a, b }
}

test('writes, deletions and expiries in a namespace reach the same namespace on a peer', () => {
  const { cluster, a, b } = startTwo()
  const writer = a.namespace('rooms')
  const reader = b.namespace('rooms')
  const updates = record(reader.updates$)
  writer.set('x/y', 1)
  writer.set('z', 2, { ttlMs: 3000 })
  cluster.advanceBy(1000)
  expect(Object.fromEntries(reader.entries(a.name))).toEqual({ 'x/y': 1, z: 2 })
  expect([writer.get('z'), reader.value(a.name, 'z'), record(reader.values$('z'))[0]?.get(a.name)]).toEqual([2, 2, 2])
  writer.delete('x/y')
  cluster.advanceBy(3000)
  expect(updates.map(({ kind, key }) => `${kind} ${key}`)).toEqual(['set x/y', 'set z', 'deleted x/y', 'expired z'])
})

test('a key in a namespace is hidden from the application, its schema and other namespaces', () => {
  const { cluster, a, b } = startTwo()
  const events = record(merge(b.updates$, b.diagnostics$, b.namespace('room').updates$))
  a.namespace('rooms').set('load', 'not a number')
  cluster.advanceBy(1000)
  expect([events, b.entries(a.name).size, a.get('load')]).toEqual([[], 0, undefined])
})

describe.each([undefined, { load: t.number }])(
  "with the schema %p, a namespace's internal key is rejected by",
  (schema) => {
    const key = '\0rooms/lobby'
    test.each(
      Object.entries<(gossip: Gossip) => unknown>({
        set: (gossip) => gossip.set(key, 2),
        delete: (gossip) => gossip.delete(key),
        sink: (gossip) => gossip.sink(key),
        get: (gossip) => gossip.get(key),
        value: (gossip) => gossip.value(gossip.name, key),
        values$: (gossip) => gossip.values$(key),
        family$: (gossip) => gossip.family$(`${key}*`),
        clusterFeed: (gossip) => clusterFeed(gossip, { keys: [key] }),
      }),
    )('%s', (_, use) => {
      const gossip = new SimulatedCluster({ options: { schema } }).start('a')
      gossip.namespace('rooms').set('lobby', 1)
      expect(() => use(gossip)).toThrow(UnknownKeyError)
      expect(gossip.namespace('rooms').get('lobby')).toBe(1)
    })
  },
)

test.each([undefined, { load: t.number }])(
  'with the schema %p, the messaging methods reject a reserved topic',
  async (schema) => {
    const messages = createMessages(new SimulatedCluster().start('a'), { schema })
    const topic = '\0drain'
    const uses = [
      () => messages.of$(topic),
      () => messages.send('b', topic, 1),
      () => messages.sendPaced('b', topic, 1),
      () => messages.broadcast(topic, 1),
      () => messages.broadcastPaced(topic, 1),
      () => messages.request('b', topic, 1),
      () => messages.requestAny(topic, 1),
      () => messages.stream('b', topic, 1),
      () => messages.streamAny(topic, 1),
      () => messages.answer(topic, () => 1),
      () => messages.answerStream(topic, () => EMPTY),
    ]
    for (const use of uses) await expect(Promise.resolve().then<unknown>(use)).rejects.toThrow(UnknownKeyError)
  },
)

test.each(['', 'a/b', 7])('namespace() rejects the name %p', (name) => {
  expect(() => startTwo().a.namespace(name as string)).toThrow(ValueError)
})

test("a namespace's scheduler and clock follow its node's virtual time", () => {
  const { cluster, a } = startTwo()
  const { scheduler, clock } = a.namespace('rooms')
  const startMs = clock().wallMs
  const elapsedMs: number[] = []
  scheduler.schedule(() => elapsedMs.push(clock().wallMs - startMs), 700)
  cluster.advanceBy(1000)
  expect(elapsedMs).toEqual([700])
})
