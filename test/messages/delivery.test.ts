import { SimulatedCluster, type SimulatedTransport } from 'grapevine-rx/testing'
import { nodeMetrics } from '../../src/integrations/metrics/node-metrics.js'
import { Directory } from '../../src/messages/directory.js'
import { advanceAsync, attach, numbers, startThree } from './simulated.js'

const kilobyte = 'x'.repeat(1000)

describe('an interruption of 30 s only delays broadcasts', () => {
  test.each<[string, (cluster: SimulatedCluster) => void]>([
    ['a partition', (cluster) => cluster.network.partition(['b'])],
    ['a paused receiver', (cluster) => cluster.pause('b')],
    ['a cut link', (cluster) => cluster.network.cut('a', 'b')],
    ['a link that loses all confirmations', (cluster) => cluster.network.setLink('b', 'a', { loss: 1 })],
    ['repeated resets', (cluster) => cluster.resetConnections('b')],
  ])('%s', async (_, interrupt) => {
    const { cluster, a, b } = await startThree()
    for (const i of numbers(100)) {
      a.broadcast('x', i)
      cluster.advanceBy(20)
      interrupt(cluster)
      cluster.advanceBy(280)
    }
    cluster.network.heal()
    cluster.resume('b')
    cluster.advanceBy(20_000)
    expect([b.received, a.lost]).toEqual([numbers(100), []])
  })
})

test('a minute of steady messages, some always unconfirmed, loses none and keeps its connection', async () => {
  const { cluster, a, b } = await startThree({}, { link: { latencyMs: 100 } })
  const disconnected = jest.spyOn(cluster.gossip('a'), 'suspect')
  for (const i of numbers(600)) {
    a.send(b.name, 'x', i)
    cluster.advanceBy(100)
  }
  expect([b.received, a.lost, a.diagnostics, disconnected.mock.calls]).toEqual([numbers(600), [], [], []])
})

test('a sender replaces a connection that silently drops everything, as after a NAT timeout', async () => {
  const { cluster, b } = await startThree()
  const transports = jest.spyOn(cluster.network, 'transport')
  cluster.start('d')
  const transport = transports.mock.results[0]!.value as SimulatedTransport
  const { listen, dial } = transport.connections!
  let epoch = 0
  transport.connections = {
    listen,
    dial: (to, use, failed) => {
      const dialledIn = epoch
      return dial(to, (one) => use({ ...one, write: (parts) => dialledIn < epoch || one.write(parts) }), failed)
    },
  }
  const d = await attach(cluster, 'd')
  for (; epoch < 2; epoch++) {
    d.send(b.name, 'x', epoch)
    cluster.advanceBy(7000)
  }
  expect(b.received).toEqual([0, 1])
})

test('send with a list reaches only those peers, and one that has left causes no diagnostic', async () => {
  const { cluster, a, b, c } = await startThree()
  a.send([b.name], 'x', 1)
  cluster.leave('c')
  await advanceAsync(cluster, 1000)
  a.send([b.name, c.name], 'x', 2)
  cluster.advanceBy(100)
  expect([b.received, c.received, a.lost.length, a.diagnostics]).toEqual([[1, 2], [], 1, []])
})

test('a node with a lower maxMessageBytes receives the larger messages of its peers', async () => {
  const { cluster, b } = await startThree({ maxMessageBytes: 4096 })
  cluster.start('d')
  const d = await attach(cluster, 'd')
  d.send(b.name, 'x', kilobyte.repeat(2000))
  d.send(b.name, 'x', 'next')
  cluster.advanceBy(3000)
  expect(b.received.map((text) => (text as string).length)).toEqual([2_000_000, 4])
})

describe('losses', () => {
  test('after a partition of 60 s, lost$, gaps$ and the metrics show the loss without a further message', async () => {
    const { cluster, a, b } = await startThree()
    const metrics = ['a', 'b'].map((host) =>
      nodeMetrics(cluster.gossip(host)).metrics.find(({ name }) => name === 'grapevine.lost_messages')!,
    )
    cluster.network.partition(['b'])
    for (const i of numbers(6)) {
      a.send(b.name, 'x', i)
      cluster.advanceBy(10_000)
    }
    cluster.network.heal()
    cluster.advanceBy(30_000)
    expect(a.lost.map(({ reason }) => reason)).toEqual([...Array<string>(5).fill('unreachable'), 'gone'])
    expect(b.received).toEqual([5, 1].map((count) => ({ peer: a.name, count }))) // the expired queue, and the message after it
    expect(metrics[0]!.read()).toContainEqual({ of: 'sent', value: 6 })
    expect(metrics[1]!.read()).toContainEqual({ of: 'received', value: 6 })
  })

  test('a sender that leaves while a peer is paused reports the broadcasts that it drops', async () => {
    const { cluster, a, b } = await startThree()
    cluster.pause('b')
    cluster.advanceBy(10_000)
    a.broadcast('x', 1)
    cluster.leave('a')
    await advanceAsync(cluster, 5000)
    expect(a.lost).toMatchObject([{ peer: b.name, reason: 'unreachable' }])
    expect(a.diagnostics).toMatchObject([{ kind: 'messages-lost', peer: b.name, count: 1 }])
  })

  test('a peer that returns after it was forgotten sees a gap, and then new messages', async () => {
    const { cluster, a, b } = await startThree({}, { options: { tuning: { failedGraceMs: 10_000 } } })
    cluster.network.partition(['b'])
    cluster.advanceBy(30_000)
    expect(cluster.gossip('a').peers.has(b.name)).toBe(false)
    a.broadcast('x', 'missed')
    cluster.network.heal()
    cluster.advanceBy(30_000)
    expect(b.received).toContainEqual({ peer: a.name, count: 1 })
    a.broadcast('x', 'new')
    cluster.advanceBy(100)
    expect(b.received.filter((value) => typeof value === 'string')).toEqual(['new'])
  })

  test('a live peer that confirms nothing causes a warning after 10 s, and a loss after 45 s', async () => {
    const { cluster, a, b } = await startThree()
    cluster.network.cut('a', 'b')
    a.broadcast('x', 1)
    cluster.advanceBy(11_000)
    expect([a.lost, a.diagnostics]).toMatchObject([[], [{ kind: 'messages-delayed', peer: b.name }]])
    cluster.advanceBy(35_000)
    expect([a.lost, a.diagnostics[1]]).toMatchObject([[{ reason: 'unreachable' }], { kind: 'messages-lost', count: 1 }])
  })

  test('a large message that a wrong MTU holds up is reported within 30 s, and arrives after a repair', async () => {
    const { cluster, a, b } = await startThree()
    cluster.network.setLink('a', 'b', { mtuBytes: 1400 })
    const values = ['before', kilobyte.repeat(5), 'after']
    for (const value of values) {
      a.send(b.name, 'x', value)
      cluster.advanceBy(10)
    }
    cluster.advanceBy(29_000)
    expect(b.received).toEqual(['before'])
    expect(a.diagnostics).toMatchObject([
      { kind: 'messages-delayed', peer: b.name, message: expect.stringContaining('MTU') as string },
    ])
    cluster.network.heal()
    cluster.advanceBy(10_000)
    expect([b.received, a.lost]).toEqual([values, []])
  })

  test.each(['leave', 'restart'] as const)(
    'a %s of the peer ends its queue, and a lost broadcast causes no warning',
    async (how) => {
      const { cluster, a, b } = await startThree()
      cluster[how]('b')
      const successor = how === 'restart' ? await attach(cluster, 'b') : b
      a.broadcast('x', 1)
      cluster.advanceBy(3000)
      expect([a.lost, a.diagnostics, successor.received]).toMatchObject([[{ peer: b.name, reason: 'gone' }], [], []])
    },
  )
})

describe('queue limits', () => {
  test('a paused peer misses what exceeds its queue and sees the gap in place; other peers miss nothing', async () => {
    const { cluster, a, b, c } = await startThree({ maxQueuedBytes: 4096 })
    cluster.pause('b')
    for (let i = 0; i < 20; i++) {
      a.broadcast('x', kilobyte)
      cluster.advanceBy(60)
    }
    cluster.resume('b')
    cluster.advanceBy(11_000)
    a.send(b.name, 'x', 'later')
    cluster.advanceBy(100)
    expect(b.received).toEqual([...Array<string>(4).fill(kilobyte), { peer: a.name, count: 16 }, 'later'])
    expect(c.received).toEqual(Array(20).fill(kilobyte))
    expect(a.lost).toMatchObject(Array(16).fill({ peer: b.name, reason: 'full' }))
    expect(a.diagnostics.map(({ count }) => count)).toEqual([1, 15])
  })

  test('a peer that has used up maxTotalQueuedBytes does not block a healthy peer', async () => {
    const { cluster, a, b, c } = await startThree({ maxTotalQueuedBytes: 4096 })
    cluster.pause('b')
    for (let i = 0; i < 5; i++) a.send(b.name, 'x', kilobyte)
    a.send(c.name, 'x', 1)
    cluster.advanceBy(100)
    expect([a.lost, c.received]).toMatchObject([[{ peer: b.name, reason: 'full' }], [1]])
  })

  test('a broadcast counts once towards maxTotalQueuedBytes', async () => {
    const { cluster, a } = await startThree({ maxTotalQueuedBytes: 4096 })
    for (let i = 0; i < 3; i++) a.broadcast('x', kilobyte)
    cluster.advanceBy(100)
    expect(a.lost).toEqual([])
  })

  test('broadcastPaced waits for a paused peer and loses nothing', async () => {
    const { cluster, a, b, c } = await startThree({ maxQueuedBytes: 4096 })
    cluster.pause('b')
    const sendAll = async (): Promise<void> => {
      for (const i of numbers(100)) await a.broadcastPaced('x', i)
    }
    const sending = sendAll()
    await advanceAsync(cluster, 500)
    expect(c.received.length).toBeLessThan(20)
    cluster.resume('b')
    await advanceAsync(cluster, 500)
    await sending
    expect([b.received, c.received, a.lost]).toEqual([numbers(100), numbers(100), []])
  })

  test('sendPaced resolves while the queue is less than half full', async () => {
    const { cluster, a, b } = await startThree({ maxQueuedBytes: 8192 })
    cluster.pause('b')
    const resolved: number[] = []
    for (const i of numbers(6)) void a.sendPaced(b.name, 'x', kilobyte).then(() => resolved.push(i))
    await advanceAsync(cluster, 20)
    expect(resolved).toEqual(numbers(3))
    cluster.resume('b')
    await advanceAsync(cluster, 100)
    expect(resolved).toEqual(numbers(6))
  })

  test('concurrent calls of sendPaced lose nothing, even beyond the limit', async () => {
    const { cluster, a, b } = await startThree({ maxQueuedBytes: 4096 })
    const sending = numbers(100).map((i) => a.sendPaced(b.name, 'x', i))
    cluster.advanceBy(100)
    await Promise.all(sending)
    expect(b.received).toEqual(numbers(100))
  })

  test('sendPaced stops waiting when its node closes, and the message appears on lost$', async () => {
    const { cluster, a, b } = await startThree({ maxQueuedBytes: 4096 })
    cluster.pause('b')
    const waits = [a.sendPaced(b.name, 'x', kilobyte.repeat(5)), a.close()]
    cluster.advanceBy(500)
    await Promise.all(waits)
    expect(a.lost).toMatchObject([{ reason: 'gone' }])
  })
})

test.each(['a', 'b'] as const)(
  'an array with toJSON and a binary part travels as JSON from a to %s, and blocks no later message',
  async (to) => {
    class Files extends Array<Buffer> {
      toJSON(): unknown {
        return { count: this.length }
      }
    }
    const { cluster, ...members } = await startThree()
    const { name, received } = members[to]
    members.a.send(name, 'x', Files.of(Buffer.of(1)))
    members.a.send(name, 'x', 'later')
    cluster.advanceBy(1000)
    expect(received).toEqual([{ count: 1 }, 'later'])
  },
)

test('a node forgets an endpoint 10 minutes after its end, when the next one ends', () => {
  const tuning = { roundIntervalMs: 10_000, heartbeatIntervalMs: 10_000 }
  const cluster = new SimulatedCluster({ options: { tuning } })
  const [a, b] = cluster.startMany(['a', 'b'])
  const keys = a.namespace('test')
  const directory = new Directory(a, keys, keys.scheduler)
  directory.start(() => undefined)
  const forgotten: string[] = []
  directory.forgotten$.subscribe(({ endpointId }) => forgotten.push(endpointId))
  const endpointIds = [30_000, 590_000, 20_000, 1000].map((ms) => {
    const endpointId = crypto.randomUUID()
    expect(forgotten).toEqual([])
    b.namespace('test').set('endpoint', endpointId)
    cluster.advanceBy(ms)
    return endpointId
  })
  expect(forgotten).toEqual(endpointIds.slice(0, 1))
})
