import type { Gap } from 'grapevine-rx/messages'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { nodeMetrics } from '../../../src/integrations/metrics/node-metrics.js'
import { advanceAsync, attach, numbers, silenceDials, startThree } from './simulated.js'

const kilobyte = 'x'.repeat(1000)

/** Filters out gaps with an unknown count, since they may not mean that anything was lost. */
const certain = (received: readonly unknown[]): unknown[] =>
  received.filter((one) => typeof one !== 'object' || (one as Gap).count !== undefined)

describe('broadcasts are delayed but not lost by 30 s of disruption:', () => {
  test.each<[string, (cluster: SimulatedCluster) => void]>([
    ['a partition', (cluster) => cluster.network.partition(['b'])],
    ['a paused receiver', (cluster) => cluster.pause('b')],
    ['a cut link', (cluster) => cluster.network.cut('a', 'b')],
    ['a link that loses all acknowledgements', (cluster) => cluster.network.setLink('b', 'a', { loss: 1 })],
    ['repeated resets [slow]', (cluster) => cluster.resetConnections('b')],
  ])('%s', async (_, interrupt) => {
    const { cluster, a, b } = startThree()
    for (const i of numbers(100)) {
      a.broadcast('x', i)
      cluster.advanceBy(20)
      interrupt(cluster)
      cluster.advanceBy(280)
    }
    cluster.network.heal()
    cluster.resume('b')
    cluster.advanceBy(20_000)
    expect([certain(b.received), a.lost]).toEqual([numbers(100), []])
  })
})

test('a minute of steady traffic causes no loss or disconnect, even though some messages are always unacknowledged [slow]', async () => {
  const { cluster, a, b } = startThree({}, { link: { latencyMs: 100 } })
  const disconnected = jest.spyOn(cluster.gossip('a'), 'suspect')
  for (const i of numbers(600)) {
    a.send(b.name, 'x', i)
    cluster.advanceBy(100)
  }
  expect([b.received, a.lost, a.diagnostics, disconnected.mock.calls]).toEqual([numbers(600), [], [], []])
})

test('a sender replaces a connection that silently drops everything, as after a NAT timeout', async () => {
  const { cluster, b } = startThree()
  cluster.start('d')
  let epoch = 0
  silenceDials(cluster, 'd', () => {
    const dialledIn = epoch
    return () => dialledIn < epoch
  })
  const d = attach(cluster, 'd')
  for (; epoch < 2; epoch++) {
    d.send(b.name, 'x', epoch)
    cluster.advanceBy(7000)
  }
  expect(b.received).toEqual([0, 1])
})

test("a message arrives within 6 s if the receiver's port is blocked during the handshake [slow]", () => {
  const { cluster, a } = startThree({}, { link: { latencyMs: 80 } })
  cluster.start('d')
  const d = attach(cluster, 'd')
  cluster.advanceBy(15_000) // lets the initial connections close
  a.send(d.name, 'x', 1)
  cluster.advanceBy(300) // the reply to the handshake's salt is now in flight
  cluster.network.blockInbound('d')
  cluster.advanceBy(6000)
  expect(d.received).toEqual([1])
})

test.each([
  // Nothing reveals the block, so the sender may wait for the whole handshake timeout, which is 12 s here.
  { namespaces: ['one'], withinMs: 13_000 },
  // Namespaces share a connection, but messages without a namespace dial their own, which reveals the block sooner.
  { namespaces: ['one', 'two'], withinMs: 13_000 },
  { namespaces: ['one', undefined], withinMs: 5000 },
])(
  "messages arrive within $withinMs ms if the receiver's port is blocked mid-handshake ($namespaces) [slow]",
  ({ namespaces, withinMs }) => {
    // This latency pushes the handshake timeout above 10 s.
    const cluster = new SimulatedCluster({ seed: 7, link: { latencyMs: 300 } })
    cluster.startMany(['a', 'b', 'c'])
    const senders = namespaces.map((namespace) => attach(cluster, 'a', { namespace }))
    const receivers = namespaces.map((namespace) => attach(cluster, 'b', { namespace }))
    cluster.advanceBy(30_000)
    for (const [from, to] of ['ab', 'ac', 'bc']) cluster.network.setLink(from!, to!, { latencyMs: 1 })
    for (const [from, to] of ['ba', 'ca', 'cb']) cluster.network.setLink(from!, to!, { latencyMs: 1 })
    for (const sender of senders) {
      sender.send(cluster.gossip('b').name, 'x', 1)
      cluster.advanceBy(1) // the connection has been accepted, but the salt hasn't been sent yet
      cluster.network.blockInbound('b')
      cluster.advanceBy(100)
    }
    cluster.advanceBy(withinMs)
    expect(receivers.map(({ received }) => received)).toEqual(namespaces.map(() => [1]))
  },
)

test('a connection closes after 10 s without traffic, and the next message opens a new one', () => {
  const { cluster, a, b } = startThree()
  const suspect = jest.spyOn(cluster.gossip('a'), 'suspect')
  cluster.advanceBy(11_000)
  cluster.resetConnections('b') // the sender would notice this if the connection were still open
  cluster.advanceBy(100)
  a.send(b.name, 'x', 1)
  cluster.advanceBy(100)
  expect([b.received, suspect.mock.calls]).toEqual([[1], []])
})

test('send to a list reaches only the listed peers, with no diagnostic for one that has left', async () => {
  const { cluster, a, b, c } = startThree()
  a.send([b.name], 'x', 1)
  cluster.leave('c')
  await advanceAsync(cluster, 1000)
  a.send([b.name, c.name], 'x', 2)
  cluster.advanceBy(100)
  expect([b.received, c.received, a.lost.length, a.diagnostics]).toEqual([[1, 2], [], 1, []])
})

test('a node still receives messages that exceed its own maxPayloadBytes', async () => {
  const { cluster, b } = startThree({ maxPayloadBytes: 4096 })
  cluster.start('d')
  const d = attach(cluster, 'd')
  d.send(b.name, 'x', kilobyte.repeat(2000))
  d.send(b.name, 'x', 'next')
  cluster.advanceBy(3000)
  expect(b.received.map((text) => (text as string).length)).toEqual([2_000_000, 4])
})

describe('message loss', () => {
  test('lost$, gaps$ and the metrics report losses after a 60 s partition, without further traffic [slow]', async () => {
    const { cluster, a, b } = startThree()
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
    expect(certain(b.received)).toEqual([5, 1].map((count) => ({ peer: a.name, count }))) // one gap for the expired queue, and one for the message sent after it
    expect(metrics[0]!.read()).toContainEqual({ attributes: { direction: 'sent' }, value: 6 })
    expect(metrics[1]!.read()).toContainEqual({ attributes: { direction: 'received' }, value: 6 })
  })

  test('a sender that leaves while a peer is paused reports the dropped broadcasts', async () => {
    const { cluster, a, b } = startThree()
    cluster.pause('b')
    cluster.advanceBy(10_000)
    a.broadcast('x', 1)
    cluster.leave('a')
    await advanceAsync(cluster, 5000)
    expect(a.lost).toMatchObject([{ peer: b.name, reason: 'unreachable' }])
    expect(a.diagnostics).toMatchObject([{ kind: 'messages-lost', peer: b.name, count: 1 }])
  })

  test('a peer that returns after being forgotten sees a gap, then new messages [slow]', async () => {
    const { cluster, a, b } = startThree({}, { options: { tuning: { failedGraceMs: 10_000 } } })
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

  test('a live peer that never acknowledges causes a warning after 10 s and a loss after 45 s [slow]', async () => {
    const { cluster, a, b } = startThree()
    cluster.network.setLink('a', 'b', { mtuBytes: 5000 })
    a.broadcast('x', 'x'.repeat(6000))
    cluster.advanceBy(11_000)
    expect([a.lost, a.diagnostics]).toMatchObject([[], [{ kind: 'messages-delayed', peer: b.name }]])
    cluster.advanceBy(35_000)
    expect([a.lost, a.diagnostics[1]]).toMatchObject([[{ reason: 'unreachable' }], { kind: 'messages-lost', count: 1 }])
  })

  test('a large message blocked by a bad MTU is reported within 30 s, and arrives once the link is fixed', async () => {
    const { cluster, a, b } = startThree()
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
    "a peer's %s discards its queue, and the lost broadcast doesn't cause a warning",
    async (how) => {
      const { cluster, a, b } = startThree()
      cluster[how]('b')
      const successor = how === 'restart' ? attach(cluster, 'b') : b
      a.broadcast('x', 1)
      cluster.advanceBy(3000)
      expect([a.lost, a.diagnostics, successor.received]).toMatchObject([[{ peer: b.name, reason: 'gone' }], [], []])
    },
  )
})

describe('queue limits', () => {
  test('12,000 broadcasts of 1 KB in one loop all arrive [slow]', () => {
    const { cluster, a, b, c } = startThree()
    for (let i = 0; i < 12_000; i++) a.broadcast('x', kilobyte)
    cluster.advanceBy(3000)
    expect([b.received.length, c.received.length, a.lost]).toEqual([12_000, 12_000, []])
  })

  test("a burst that overflows one namespace doesn't cause a loss or gap in another", () => {
    const options = { maxUnackedBytes: 4096 }
    const { cluster, a, b, c } = startThree(options)
    const [sender, receiver] = ['a', 'b'].map((host) => attach(cluster, host, { ...options, namespace: 'library' }))
    cluster.advanceBy(1000)
    for (let i = 0; i < 20; i++) a.broadcast('x', kilobyte)
    sender!.broadcast('x', 'unharmed')
    cluster.advanceBy(1000)
    // The fourth broadcast reaches the limit, so only the peer that it's queued for first gets it.
    expect([b.received.at(-1), c.received.at(-1)]).toEqual(
      expect.arrayContaining([16, 17].map((count) => ({ peer: a.name, count }))),
    )
    expect(receiver!.received).toEqual(['unharmed'])
  })

  test('a paused peer sees a gap once its queue exceeds an eighth of the limit, while a healthy peer gets everything', () => {
    const { cluster, a, b, c } = startThree({ maxUnackedBytes: 8 * 4096 })
    cluster.pause('b')
    a.send(b.name, 'unconfirmed')
    cluster.advanceBy(2000)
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

  test('a peer that has used up maxUnackedBytes does not block a healthy peer', async () => {
    const { cluster, a, b, c } = startThree({ maxUnackedBytes: 4096 })
    cluster.pause('b')
    for (let i = 0; i < 5; i++) a.send(b.name, 'x', kilobyte)
    a.send(c.name, 'x', 1)
    cluster.advanceBy(100)
    expect([a.lost, c.received]).toMatchObject([[{ peer: b.name, reason: 'full' }], [1]])
  })

  test('a broadcast counts once towards maxUnackedBytes', async () => {
    const { cluster, a } = startThree({ maxUnackedBytes: 4096 })
    for (let i = 0; i < 3; i++) a.broadcast('x', kilobyte)
    cluster.advanceBy(100)
    expect(a.lost).toEqual([])
  })

  test('broadcastPaced waits for a paused peer and loses nothing', async () => {
    const { cluster, a, b, c } = startThree({ maxUnackedBytes: 8 * 4096 })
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

  test('sendPaced only resolves while the queue holds less than a sixteenth of the limit', async () => {
    const { cluster, a, b } = startThree({ maxUnackedBytes: 16 * 4096 })
    cluster.pause('b')
    const resolved: number[] = []
    for (const i of numbers(6)) void a.sendPaced(b.name, 'x', kilobyte).then(() => resolved.push(i))
    await advanceAsync(cluster, 20)
    expect(resolved).toEqual(numbers(3))
    cluster.resume('b')
    await advanceAsync(cluster, 100)
    expect(resolved).toEqual(numbers(6))
  })

  test('concurrent sendPaced calls lose nothing, even when they exceed the limit', async () => {
    const { cluster, a, b } = startThree({ maxUnackedBytes: 4096 })
    const sending = numbers(100).map((i) => a.sendPaced(b.name, 'x', i))
    cluster.advanceBy(100)
    await Promise.all(sending)
    expect(b.received).toEqual(numbers(100))
  })

  test('sendPaced stops waiting on close(), and the message is reported on lost$', async () => {
    const { cluster, a, b } = startThree({ maxUnackedBytes: 4096 })
    cluster.pause('b')
    const waits = [a.sendPaced(b.name, 'x', kilobyte.repeat(5)), a.close()]
    cluster.advanceBy(500)
    await Promise.all(waits)
    expect(a.lost).toMatchObject([{ reason: 'gone' }])
  })
})
