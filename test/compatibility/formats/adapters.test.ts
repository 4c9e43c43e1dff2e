// Pins the formats used by the NestJS transport, the GraphQL PubSub, Next.js cache tags and the cluster feed.
import { clusterFeed, type ClusterFeedMessage, type Gossip } from 'grapevine-rx'
import { createPubSub } from 'grapevine-rx/graphql'
import { createMessages } from 'grapevine-rx/messages'
import { createSharedMap } from 'grapevine-rx/shared-map'
import { SimulatedCluster } from 'grapevine-rx/testing'
import * as t from 'io-ts'
import { feedVersion } from '../../../src/gossip/feed/message.js'
import { applyMessage, emptyState, versionError } from '../../../src/integrations/angular/feed-state.js'
import { graphqlFormat } from '../../../src/integrations/graphql/pub-sub.js'
import {
  brokerOf,
  nestjsFormat,
  queueTopic,
  writePacket,
} from '../../../src/integrations/nestjs/microservices/broker.js'
import { checksumOf, everything, keyOf, nextFormat, SharedTags } from '../../../src/integrations/next/shared-tags.js'
import { Format } from '../../../src/gossip/node/contract/format.js'
import { goldenExamples } from './golden.js'

let cluster: SimulatedCluster
let a: Gossip
let b: Gossip
/** The messages of the `unknown-format` diagnostics that `a` has emitted. */
let unknown: string[]
const bothVersions = expect.stringMatching(/uses version 2 .* only version 1/) as string

beforeEach(() => {
  cluster = new SimulatedCluster({ link: { latencyMs: 1 } })
  a = cluster.start('a')
  b = cluster.start('b', { seeds: ['a'] })
  unknown = []
  a.diagnostics$.subscribe(({ kind, message }) => {
    if (kind === 'unknown-format') unknown.push(message)
  })
})

describe('the NestJS transport', () => {
  const golden = goldenExamples(nestjsFormat)

  test('writes and reads the golden route, packet and queue topic', () => {
    const route = { pattern: 'user.*', takesCalls: true, queue: 'mail' }
    const broker = brokerOf(a, {})
    broker.publish(route)
    expect(broker.namespace.get('user.*')).toEqual(golden['route'])
    b.namespace('nestjs-routes').set('order', golden['route']!)
    cluster.advanceBy(1000)
    expect(broker.matching('order')).toEqual([{ ...route, pattern: 'order' }])
    expect(writePacket('user.created', { id: 1 })).toBe(golden['packet'])
    expect(broker.readPacket(b.name, golden['packet'] as string)).toMatchObject({
      pattern: 'user.created',
      data: { id: 1 },
    })
    expect(queueTopic('user.*', 'mail')).toBe(golden['topic of a queue'])
  })

  test('keeps a route with an unknown format version, but rejects a packet with one', () => {
    const broker = brokerOf(a, {})
    b.namespace('nestjs-routes').set('order', { format: 2 })
    cluster.advanceBy(1000)
    expect(broker.matching('order')).toEqual([{ pattern: 'order', takesCalls: true }])
    expect(() => broker.readPacket(b.name, '{"format":2}')).toThrow(/version 2 .* only version 1/)
    expect(unknown).toEqual([bothVersions, bothVersions])
  })
})

describe('the GraphQL PubSub', () => {
  const golden = goldenExamples(graphqlFormat)
  const payload = { at: new Date(0), text: '\0a' }
  const start = () => {
    const pubsub = createPubSub(a)
    const messages = createMessages(b, { namespace: 'graphql' })
    cluster.advanceBy(1000)
    return { pubsub, messages }
  }

  test('writes and reads the golden event', async () => {
    const { pubsub, messages } = start()
    const seen: unknown[] = []
    messages.of$('event').subscribe(({ value }) => seen.push(value))
    await pubsub.publish('posted', payload)
    cluster.advanceBy(100)
    await pubsub.subscribe('posted', (value) => seen.push(value))
    messages.broadcast('event', golden['event'])
    await cluster.advanceByAsync(100)
    expect(seen).toEqual([golden['event'], payload])
  })

  test('treats an event with an unknown format version as a missed event', async () => {
    const { pubsub, messages } = start()
    const next = pubsub.asyncIterableIterator('posted').next()
    messages.broadcast('event', { format: 2 })
    const last = (await cluster.settle(next)).value as { posted: unknown }
    expect(() => last.posted).toThrow('may have missed events')
    expect(unknown).toEqual([bothVersions])
  })
})

describe('SharedTags for Next.js', () => {
  const golden = goldenExamples(nextFormat)
  const start = async () => {
    const tags = new SharedTags(a, () => undefined, 2)
    const map = createSharedMap(b, 'grapevine-rx.next', { schema: t.unknown })
    const calls: unknown[][] = []
    await cluster.settle(
      Promise.all([tags.connect({ updateTags: async (...call) => void calls.push(call) }, undefined), map.ready()]),
    )
    await cluster.advanceByAsync(100)
    calls.length = 0
    return { tags, map, calls }
  }

  test('writes and reads the golden entries, and computes the golden hashes', async () => {
    const { tags, map, calls } = await start()
    await cluster.settle(tags.publish(['price'], { expire: 60 }))
    const at = expect.any(Number) as number
    const written = ['revalidation', 'watermark-1'].map((title) => ({ ...(golden[title] as object), at }))
    expect([...map.entries().values()]).toEqual(expect.arrayContaining(written))
    for (const key of ['revalidation', 'watermark-1']) map.set(key, golden[key])
    await cluster.advanceByAsync(100)
    expect(calls).toEqual(expect.arrayContaining([[['price'], { expire: 60 }], [[everything]]]))
    expect({ key: keyOf('writer', 'price'), checksum: checksumOf(new Map([['key', 1]])) }).toEqual(golden['hashes'])
  })

  test('expires every tag when an entry has an unknown format version, and keeps that entry', async () => {
    const { tags, map, calls } = await start()
    map.set('later', { format: 2, tag: 'price', at: 0 })
    await cluster.advanceByAsync(100)
    expect([calls, unknown]).toEqual([[[[everything]]], [bothVersions]])
    await cluster.settle(tags.publish(['1', '2', '3'], undefined))
    expect(map.get('later')).toBeDefined()
  })
})

describe('the cluster feed', () => {
  const golden = goldenExamples(new Format('feed', feedVersion)) as unknown as Record<
    'snapshot' | 'changes' | 'values',
    ClusterFeedMessage
  >

  test('writes and reads the golden snapshot and changes messages', async () => {
    const flags = createSharedMap(a, 'flags')
    await cluster.settle(flags.ready())
    flags.set('beta', true)
    const messages: ClusterFeedMessage[] = []
    clusterFeed(a, { maps: { flags: { from: flags, keys: 'all' } } }).subscribe((message) => messages.push(message))
    flags.set('dark', 1)
    flags.delete('beta')
    await cluster.advanceByAsync(200)
    expect(messages).toEqual([golden.snapshot, golden.changes])
    const state = applyMessage(applyMessage(emptyState, golden.snapshot, 0), golden.changes, 0)
    expect([...state.maps.get('flags')!]).toEqual([['dark', 1]])
  })

  test('writes and reads the golden message for node values, including their TTLs', () => {
    const alone = new SimulatedCluster()
    const node = alone.start('a')
    node.set('load', 1)
    alone.advanceBy(1000)
    const messages: ClusterFeedMessage[] = []
    clusterFeed(node, { keys: 'all' }).subscribe((message) => messages.push(message))
    node.set('lease', 'mine', { ttlMs: 3000 })
    node.delete('load')
    alone.advanceBy(200)
    expect(messages[1]).toEqual(golden.values)
    expect(applyMessage(emptyState, golden.values, 100).writes.get(node.name)?.get('lease')?.expiresAt).toBe(3000)
  })

  test('rejects an unknown format version in the client, with an error that names both versions', () => {
    expect(versionError(golden.snapshot)).toBeUndefined()
    expect(versionError({ format: 2, kind: 'all' })?.message).toEqual(bothVersions)
  })
})
