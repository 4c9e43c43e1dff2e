import type { Gossip, GossipOptions } from '../../../../src/gossip/index.js'
import type { Lifecycle } from '../../../../src/gossip/node/lifecycle.js'
import { deltasIn, RecordedCluster } from '../recorded-cluster.js'
import { hosts } from '../support.js'

const writeKilobytes = (gossip: Pick<Gossip, 'set'>, count: number): void => {
  for (const key of hosts(count, 'k')) gossip.set(key, 'x'.repeat(1000))
}

const twoNodes = (readerOptions: Partial<GossipOptions> = {}) => {
  const cluster = new RecordedCluster()
  const reader = cluster.add('reader', { options: readerOptions })
  const writer = cluster.add('writer')
  cluster.advanceBy(2000)
  const leave = (timeoutMs?: number): number => {
    void writer.gossip.leave({ timeoutMs })
    return cluster.until(() => !writer.isRunning, 30_000, 10)
  }
  const unconfirmed = () => writer.reported('unconfirmed-writes').map(({ count }) => count)
  return { cluster, reader, writer, leave, unconfirmed }
}

describe('a leaving node', () => {
  test("doesn't wait or probe if it has few unacknowledged writes, however large its map is", () => {
    const { cluster, reader, writer, leave } = twoNodes()
    writeKilobytes(writer.gossip, 100)
    cluster.advanceBy(3000)
    writer.gossip.set('last', true)
    const sent = cluster.recordMessages()
    expect(leave()).toBe(0)
    expect(sent.map(({ message }) => message.type)).toEqual(['rumor', 'rumor'])
    expect(deltasIn(sent)[0]!.entries.map(({ key }) => key)).toEqual(['last', '\0draining'])
    cluster.advanceBy(100)
    expect([reader.gossip.value('writer', 'last'), reader.statuses.writer]).toEqual([true, 'left'])
  })

  test('gets its goodbye across a slow link before it exits, even with 25 kB of values', async () => {
    const { cluster, reader, writer } = twoNodes()
    cluster.network.setLinks({ bytesPerSecond: 30_000 })
    writeKilobytes(writer.gossip, 25)
    cluster.advanceBy(4000)
    writer.gossip.delete('k0')
    await cluster.settle(writer.gossip.leave())
    cluster.network.partition(['writer'])
    cluster.advanceBy(1000)
    expect([reader.updates.at(-1)?.kind, reader.statuses.writer]).toEqual(['deleted', 'left'])
  })

  test("doesn't wait for a peer that has no room, and reports the writes that the peer lacks", () => {
    const { cluster, reader, writer, leave, unconfirmed } = twoNodes({ limits: { maxStateBytes: 100_000 } })
    writeKilobytes(writer.gossip, 200)
    cluster.advanceBy(10_000)
    expect(leave()).toBeLessThan(2000)
    expect(unconfirmed()).toEqual([200 - reader.gossip.entries('writer').size])
  })

  test('reports its writes if it is cut off', () => {
    const { cluster, writer, leave, unconfirmed } = twoNodes()
    cluster.network.partition(['writer'])
    writeKilobytes(writer.gossip, 30)
    leave()
    expect(unconfirmed()).toEqual([30])
  })

  test('reports nothing if its only peer has exited', () => {
    const { cluster, writer, leave, unconfirmed } = twoNodes()
    cluster.crash('reader')
    writeKilobytes(writer.gossip, 30)
    leave()
    expect(unconfirmed()).toEqual([])
  })

  test.each([
    [300, []],
    [700, [700]],
  ])("with no time to wait and %i kB to send, reports the writes only if they don't fit", (count, reported) => {
    const { cluster, reader, writer, leave, unconfirmed } = twoNodes()
    writeKilobytes(writer.gossip, count)
    leave(0)
    cluster.advanceBy(100)
    expect([unconfirmed(), reader.gossip.entries('writer').size === count]).toEqual([reported, reported.length === 0])
  })

  test.each([
    [1, 4000],
    [0.75, 3000],
  ])('with a share of %d for its last writes, spends %i ms of a 4 s timeout on them', (share, expectedMs) => {
    const { cluster, writer, leave } = twoNodes()
    cluster.network.setLinks({ bytesPerSecond: 20_000 })
    writeKilobytes(writer.gossip, 200)
    ;(writer.gossip as unknown as Pick<Lifecycle, 'limitLastWrites'>).limitLastWrites(share)
    expect(leave(4000)).toBe(expectedMs)
    expect(writer.diagnostics.map(({ kind }) => kind).filter((kind) => kind !== 'write-pressure')).toEqual([
      'unconfirmed-writes',
    ])
  })

  test('sends no more than the send queue holds, even with large messages [slow]', () => {
    const cluster = new RecordedCluster({ maxMessageBytes: 1_048_576 })
    const [, writer] = cluster.join('reader', 'writer')
    writeKilobytes(writer.gossip, 8000)
    const sent = cluster.recordMessages()
    void writer.gossip.leave({ timeoutMs: 0 })
    const bytes = deltasIn(sent)
      .flatMap(({ entries }) => entries)
      .reduce((sum, entry) => sum + entry.bytes, 0)
    expect(bytes).toBeGreaterThan(3_000_000)
    expect(bytes).toBeLessThan(4_194_304 + 16_384)
  })

  test('waits at most 4 s for a slow peer once another has everything, whatever `pauseToleranceMs` is', () => {
    const cluster = new RecordedCluster({ pauseToleranceMs: 30_000 })
    const [, , writer] = cluster.join('fast', 'slow', 'writer')
    for (const from of ['fast', 'writer']) cluster.network.setLink(from, 'slow', { bytesPerSecond: 30_000 })
    writeKilobytes(writer.gossip, 300)
    cluster.leave('writer')
    expect(cluster.until(() => !writer.isRunning, 30_000)).toBeLessThan(4200)
  })
})
