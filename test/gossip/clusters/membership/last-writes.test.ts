import { interval, NEVER } from 'rxjs'
import { createMessages } from '../../../../src/features/messages/index.js'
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

  test('reports even a single write if its peer has stopped answering', () => {
    const { cluster, writer, leave, unconfirmed } = twoNodes()
    cluster.network.partition(['writer'])
    cluster.advanceBy(1500)
    writer.gossip.set('last', true)
    expect([writer.statuses.reader, leave(), unconfirmed()]).toEqual(['alive', 0, [1]])
  })

  test.each([
    [['nobody'], 1],
    [[], 0],
  ])('that has found no peer at the seeds %j reports its writes %i times', (seeds, times) => {
    const cluster = new RecordedCluster()
    const writer = cluster.add('writer', { seeds })
    writer.gossip.set('last', true)
    cluster.advanceBy(500)
    cluster.leave('writer')
    expect(writer.reported('unconfirmed-writes')).toHaveLength(times)
  })

  test('reports nothing if nearly all of a large cluster leaves with it [slow]', () => {
    const cluster = new RecordedCluster()
    const [first, , ...leavers] = hosts(40).map((host) => cluster.add(host))
    cluster.advanceBy(5000)
    for (const { gossip } of leavers) void gossip.drain()
    cluster.advanceBy(1500)
    for (const { gossip, host } of leavers) {
      gossip.set('last', true)
      cluster.leave(host)
      cluster.advanceBy(3)
    }
    cluster.advanceBy(3000)
    expect(leavers.flatMap((leaver) => leaver.reported('unconfirmed-writes'))).toEqual([])
    expect(leavers.filter(({ host }) => first!.valuesOf(host)?.last !== true).map(({ host }) => host)).toEqual([])
  })

  test("that never joined doesn't report its encryption keys' IDs or its features' registrations", async () => {
    const cluster = new RecordedCluster()
    const encryptionKeys = [Buffer.alloc(32, 7).toString('base64')]
    const node = cluster.add('node', { seeds: ['nobody'], options: { encryptionKeys } })
    createMessages(node.gossip)
    await cluster.advanceByAsync(500)
    void node.gossip.leave()
    await cluster.advanceByAsync(10_000)
    expect([node.isRunning, node.reported('unconfirmed-writes')]).toEqual([false, []])
  })

  test('reports nothing if its only peer has exited', () => {
    const { cluster, writer, leave, unconfirmed } = twoNodes()
    cluster.crash('reader')
    writeKilobytes(writer.gossip, 30)
    leave()
    expect(unconfirmed()).toEqual([])
  })

  test('reports nothing if its only peer has exited, and the address has since vanished', () => {
    const { cluster, writer, leave, unconfirmed } = twoNodes()
    cluster.crash('reader')
    cluster.advanceBy(5000)
    cluster.network.partition(['writer'])
    cluster.advanceBy(20_000)
    writer.gossip.set('last', true)
    leave()
    expect(unconfirmed()).toEqual([])
  })

  test.each([
    [10, [], true],
    [300, [300], true],
    [700, [700], false],
  ])('with no time to wait and %i kB to send, sends what fits, and reports %j', (count, reported, arrives) => {
    const { cluster, reader, writer, leave, unconfirmed } = twoNodes()
    writeKilobytes(writer.gossip, count)
    leave(0)
    cluster.advanceBy(100)
    expect([unconfirmed(), reader.gossip.entries('writer').size === count]).toEqual([reported, arrives])
  })

  test('reports its writes if a hung task leaves no time to send them', () => {
    const { cluster, writer, unconfirmed } = twoNodes()
    cluster.network.setLinks({ bytesPerSecond: 100_000 })
    writer.gossip.delayLeave('hung', NEVER)
    void writer.gossip.leave({ timeoutMs: 2000 })
    cluster.advanceBy(1990)
    writeKilobytes(writer.gossip, 400)
    cluster.advanceBy(100)
    expect(unconfirmed()).toEqual([400])
  })

  describe('that keeps writing after a burst on a 100 kB/s link', () => {
    const leaveWhileWriting = (kilobytesPerSecond: number) => {
      const { cluster, reader, writer, leave, unconfirmed } = twoNodes()
      cluster.network.setLinks({ bytesPerSecond: 100_000 })
      let written = 300
      writeKilobytes(writer.gossip, written)
      interval(1000 / kilobytesPerSecond, cluster.scheduler).subscribe(() => {
        if (writer.isRunning) writer.gossip.set(`later${written++}`, 'x'.repeat(1000))
      })
      leave()
      cluster.advanceBy(500)
      cluster.network.partition(['writer'])
      return { lost: written - reader.gossip.entries('writer').size, reported: unconfirmed()[0] ?? 0 }
    }

    test('waits for as long as its backlog shrinks', () => {
      expect(leaveWhileWriting(70)).toEqual({ lost: 0, reported: 0 })
    })

    test('reports what it loses if its backlog grows', () => {
      const { lost, reported } = leaveWhileWriting(100)
      expect(lost).toBeGreaterThan(16)
      expect(reported).toBeGreaterThanOrEqual(lost)
    })
  })

  describe('whose writes have only reached a draining peer', () => {
    const besideDrainingPeer = () => {
      const cluster = new RecordedCluster()
      const [draining, staying, writer] = cluster.join('draining', 'staying', 'writer')
      void draining.gossip.drain()
      cluster.advanceBy(100)
      for (const from of ['draining', 'writer']) cluster.network.setLink(from, 'staying', { bytesPerSecond: 30_000 })
      writeKilobytes(writer.gossip, 300)
      cluster.leave('writer')
      return { cluster, staying, writer }
    }

    test('waits at most 4 s for a slow peer, and reports the writes', () => {
      const { cluster, writer } = besideDrainingPeer()
      expect(cluster.until(() => !writer.isRunning, 30_000)).toBeLessThan(4200)
      expect(writer.reported('unconfirmed-writes')).toHaveLength(1)
    })

    test('keeps waiting for the slow peer if the draining one leaves', () => {
      const { cluster, staying, writer } = besideDrainingPeer()
      cluster.advanceBy(2000)
      cluster.leave('draining')
      cluster.until(() => !writer.isRunning, 30_000)
      expect([staying.gossip.entries('writer').size, writer.reported('unconfirmed-writes')]).toEqual([300, []])
    })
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

test('stop() resolves without advancing virtual time, even with a backlog on a slow link', async () => {
  const { cluster, writer } = twoNodes()
  cluster.network.setLinks({ bytesPerSecond: 10_000 })
  writeKilobytes(writer.gossip, 100)
  cluster.advanceBy(100)
  const startMs = cluster.scheduler.now()
  await cluster.settle(writer.gossip.stop())
  expect(cluster.scheduler.now()).toBe(startMs)
})
