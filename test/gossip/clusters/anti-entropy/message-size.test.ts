import { messageBytes } from '../../../../src/gossip/network/wire/codec.js'
import { differences } from '../../../../src/tools/testing/views.js'
import { delta, row } from '../../core/support/make.js'
import { generationAt } from '../../core/support/settings.js'
import { from, RecordedCluster } from '../recorded-cluster.js'

const limits = { maxMessageBytes: 2048, maxEntryBytes: 512 }

describe('the message size limit (see chitchat issue 170)', () => {
  it('is respected by every message while all nodes are writing [slow]', () => {
    const cluster = new RecordedCluster(limits)
    const sent = cluster.recordMessages()
    const nodes = cluster.startMany(['a', 'b', 'c', 'd', 'e', 'f'])
    for (let second = 0; second < 4; second++) {
      for (const node of nodes) for (let i = 0; i < 20; i++) node.set(`${second}-${i}`, 'x'.repeat(100))
      cluster.advanceBy(1000)
    }
    const largest = Math.max(...sent.map(({ message }) => messageBytes(message)))
    expect(largest).toBeLessThanOrEqual(2048)
    expect(largest).toBeGreaterThan(1024)
  })

  it('is respected by a full reply that includes a forgotten generation with a long name', () => {
    const cluster = new RecordedCluster({ maxMessageBytes: 8192, maxEntryBytes: 2048, failedGraceMs: 1000 })
    const a = cluster.add('a')
    const former = { name: '漢'.repeat(255), address: { host: 'h'.repeat(250), port: 1 }, generation: generationAt(1) }
    a.tell(delta({ ...former, status: 'left' }))
    cluster.until(() => a.state.peers.size === 0, 5000)
    const again = { ...former, generation: generationAt(0) }
    for (let size = 1000; size < 2000; size += 50) {
      for (const key of ['k', 'l', 'm', 'n']) a.gossip.set(key, 'x'.repeat(size))
      const reply = a.replyTo([row({ name: again.name })], from(again))
      expect(reply.deltas.map(({ name }) => name)).toContain(again.name)
      expect(messageBytes(reply)).toBeLessThanOrEqual(8192)
    }
  })

  it('caps a digest at half of maxMessageBytes', () => {
    const cluster = new RecordedCluster(limits)
    cluster.add('a').tell(...Array.from({ length: 200 }, (_, i) => delta({ name: `p${i}` })))
    const digests = cluster.messagesWithin(1200).filter(({ message }) => message.type === 'digest')
    const largest = Math.max(...digests.map(({ message }) => messageBytes(message)))
    expect(largest).toBeLessThanOrEqual(2048 / 2)
    expect(largest).toBeGreaterThan(2048 / 6) // encoded rows are smaller than their estimated maximum size
  })
})

test("a large entry doesn't block later entries or other peers' entries", () => {
  const cluster = new RecordedCluster({ maxMessageBytes: 4096, maxEntryBytes: 1024, rumorFanout: 0 })
  const [a, b, c] = cluster.join('a', 'b', 'c')
  a.gossip.set('large', 'x'.repeat(900))
  a.gossip.set('after', 1)
  for (const { gossip } of [b, c]) for (let i = 0; i < 20; i++) gossip.set(`k${i}`, 'x'.repeat(100))
  cluster.until(() => differences(cluster).length === 0, 15_000, 1000)
  expect(Object.keys(b.valuesOf('a')!)).toEqual(['large', 'after'])
})

const hosts = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h', 'i', 'j']

test.each([
  ['two rows', 22, 1024],
  ['one row', 100, 1400],
  ['one row with a maximum-length name', 255, 2048],
])('nodes converge through gossip rounds alone when a digest only fits %s [slow]', (_, length, maxMessageBytes) => {
  const options = { maxMessageBytes, maxEntryBytes: 128, rumorFanout: 0 }
  const cluster = new RecordedCluster(options, { seed: 3, link: { latencyMs: 2 } })
  for (const host of hosts) cluster.start(host, { seeds: ['a', 'b'], options: { name: host.repeat(length) } })
  expect(cluster.runUntil(() => differences(cluster).length === 0, 240_000, 1000)).toBeDefined()
  cluster.gossip('c').set('key', 'x'.repeat(50))
  expect(cluster.runUntil(() => differences(cluster).length === 0, 240_000, 1000)).toBeDefined()
})
