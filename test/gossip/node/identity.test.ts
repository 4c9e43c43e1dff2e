// What hasn't changed keeps its identity, so `distinctUntilChanged()` and change detection skip it.
import * as t from 'io-ts'
import { distinctUntilChanged, map, type Observable } from 'rxjs'
import { z } from 'zod'
import type { Gossip, Schema } from '../../../src/gossip/index.js'
import { SimulatedCluster } from '../../../src/tools/testing/index.js'
import { record } from '../../support/virtual-cluster.js'

const changesOf = <T>(stream$: Observable<T>, select: (item: T) => unknown): unknown[] =>
  record(stream$.pipe(map(select), distinctUntilChanged()))

const startTwo = (codec?: Schema[string]) => {
  const cluster = new SimulatedCluster({ encode: true, options: { schema: codec && { job: codec } } })
  const [reader, writer]: Gossip[] = cluster.startMany(['reader', 'writer'])
  cluster.runUntilSettled()
  const write = (value: unknown, node = writer): void => {
    node.set('job', value, { ttlMs: 10_000 })
    cluster.advanceBy(500)
  }
  return { cluster, reader: reader, writer: writer, write }
}

describe.each<[string, Schema[string] | undefined, (id: number) => unknown]>([
  ['no schema', undefined, (id) => ({ steps: [{ id }] })],
  ['a schema that copies it', z.object({ id: z.number() }), (id) => ({ id })],
  ['a schema that strips it', t.strict({ id: t.number }), (id) => ({ id, extra: true })],
  ['a schema that makes a Set', z.array(z.number()).transform((ids) => new Set(ids)), (id) => [id]],
  ['a schema that makes a Date', z.number().transform((ms) => new Date(ms)), (id) => id],
])('a value with %s', (_, codec, valueOf) => {
  test('is a new object in updates$ only when it changes', () => {
    const { reader, write } = startTwo(codec)
    const isRenewal = record(reader.updates$, ({ value, previous }) => value === previous)
    const changes = changesOf(reader.updates$, ({ value }) => value)
    for (const id of [1, 1, 2, 2, 2]) write(valueOf(id))
    expect(isRenewal).toEqual([false, true, false, true, true])
    expect(changes).toHaveLength(2)
  })

  test("stays the same object in values$ and the getters through renewals, joins and others' writes", () => {
    const { cluster, reader, writer, write } = startTwo(codec)
    write(valueOf(1))
    const read = () => [writer.get('job'), reader.value(writer.name, 'job'), reader.entries(writer.name).get('job')]
    const before = read()
    const changes = [reader, writer].map((node) => changesOf(node.values$('job'), (all) => all.get(writer.name)))
    write(valueOf(1))
    write(valueOf(2), cluster.start('third'))
    write(valueOf(3), reader)
    expect(changes.map(({ length }) => length)).toEqual([1, 1])
    expect(read().map((value, i) => value === before[i])).toEqual([true, true, true])
  })
})

test('a renewal that only reorders properties is a new object, so all nodes show the same order', () => {
  const { reader, writer, write } = startTwo()
  write({ a: 1, b: 2 })
  write({ b: 2, a: 1 })
  expect(JSON.stringify([writer.get('job'), reader.value(writer.name, 'job')])).toBe('[{"b":2,"a":1},{"b":2,"a":1}]')
})

test('a member is a new object only when that member changes', () => {
  const { cluster, reader, writer } = startTwo()
  cluster.advanceBy(3000)
  const self = changesOf(reader.members$, (members) => members.get(reader.name))
  const peer = changesOf(reader.peers$, (peers) => peers.get(writer.name))
  cluster.start('third')
  cluster.advanceBy(2000)
  cluster.crash('third')
  cluster.advanceBy(3000)
  void writer.drain()
  cluster.advanceBy(1000)
  expect(self).toHaveLength(1)
  expect(peer).toMatchObject([{ isDraining: false }, { isDraining: true }])
  expect(reader.members.get(writer.name)).toBe(peer[1])
})

test('peers stays the same map when only this node changes', () => {
  const { cluster, reader } = startTwo()
  cluster.advanceBy(3000)
  const { peers, members } = reader
  void reader.drain()
  expect([reader.peers === peers, reader.members === members]).toEqual([true, false])
})
