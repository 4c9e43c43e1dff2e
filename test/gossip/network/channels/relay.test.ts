import type { Diagnostic } from 'grapevine-rx'
import { SimulatedCluster, type SimulatedClusterOptions } from 'grapevine-rx/testing'
import { tap } from 'rxjs'
import { hostFor } from '../../../../src/gossip/node/contract/host.js'
import { type Channel, type ChannelEvents, ignored } from '../../../../src/gossip/network/channels/channel.js'
import { maxForwarded } from '../../../../src/gossip/network/channels/relay.js'

const echo = (channel: Channel): ChannelEvents => ({ ...ignored, received: (frame) => void channel.write(frame) })

/** Starts a cluster in which only `a` and `b` run a service. By default, the service echoes every frame. */
const startCluster = (names: readonly string[], options: SimulatedClusterOptions = {}, accept = echo) => {
  const cluster = new SimulatedCluster(options)
  const diagnostics: Diagnostic[] = []
  for (const gossip of cluster.startMany(names)) gossip.diagnostics$.subscribe((one) => diagnostics.push(one))
  const open = (name: string) =>
    hostFor(cluster.gossip(name)).openChannels({
      service: 'echo',
      maxFrameBytes: 1e6,
      accept,
    })
  const channels = open('a')
  open('b')
  cluster.advanceBy(10_000)
  const { name, address } = cluster.gossip('b')

  /** Dials `b` once. `events` records what happens to the channel. */
  const dial = () => {
    const events: string[] = []
    const channel = channels.connect(name, address, {
      opened: () => events.push('opened'),
      received: (frame) => events.push(String(frame)),
      drained: () => events.push('drained'),
      closed: (detail) => events.push(`closed: ${detail}`),
    })
    return { channel, events }
  }
  const attempt = () => {
    const dialled = dial()
    return { ...dialled, elapsedMs: cluster.runUntil(() => dialled.events.length > 0, 5000, 10) }
  }
  /** Redials until a channel opens, as a service would, then checks that the channel carries frames. */
  const reach = (withinMs: number) => {
    const endMs = cluster.scheduler.now() + withinMs
    let dialled = attempt()
    while (dialled.events[0] !== 'opened' && cluster.scheduler.now() < endMs) dialled = attempt()
    expect(cluster.scheduler.now()).toBeLessThanOrEqual(endMs)
    dialled.channel.write(Buffer.from('hello'))
    cluster.advanceBy(400)
    expect(dialled.events.splice(0)).toEqual(['opened', 'hello'])
    return dialled
  }
  const reported = (kind: Diagnostic['kind']): string[] =>
    diagnostics.filter((one) => one.kind === kind).map(({ message }) => message)
  return { cluster, network: cluster.network, a: cluster.gossip('a'), dial, attempt, reach, reported }
}

type Fault = (network: SimulatedCluster['network']) => void
const cut: Fault = (network) => network.cut('a', 'b')
const cutAndBlock: Fault = (network) => {
  cut(network)
  network.blockInbound('b')
}

describe.each([1, 80])('with %i ms of latency,', (latencyMs) => {
  test.each<[string, string[], Fault, string]>([
    ['a cut link', ['a', 'b', 'c'], cut, 'through c'],
    ['total outbound packet loss', ['a', 'b', 'c'], (net) => net.setLink('a', 'b', { loss: 1 }), 'through c'],
    ['total inbound packet loss', ['a', 'b', 'c'], (net) => net.setLink('b', 'a', { loss: 1 }), 'through c'],
    ['a blocked port', ['a', 'b', 'c'], (net) => net.blockInbound('b'), 'messages are being sent'],
    ['a blocked port in a two-node cluster', ['a', 'b'], (net) => net.blockInbound('b'), 'that the peer opens'],
    ['a port that refuses connections', ['a', 'b'], (net) => net.blockInbound('b', 'reject'), 'that the peer opens'],
    ['a blocked port and a cut link', ['a', 'b', 'c'], cutAndBlock, 'through c'],
  ])(
    "a channel works around %s, the node reports it, and channels go direct once it's fixed [slow]",
    (_, names, fault, way) => {
      const { cluster, network, a, reach, reported } = startCluster(names, { link: { latencyMs } })
      fault(network)
      const { events } = reach(9000)
      cluster.advanceBy(25_000)
      expect(events).toEqual([])
      expect(reported('relayed')).toContainEqual(expect.stringContaining(way))
      expect(a.traffic.relayedPeers).toEqual([cluster.gossip('b').name])
      reach(2500)

      network.heal()
      cluster.advanceBy(8000)
      expect(events).toEqual([expect.stringMatching(/^closed/)])
      expect(a.traffic.relayedPeers).toEqual([])
      expect(a.namespace('relay').get('unreachable')).toBeUndefined()
      reach(6 * latencyMs + 10)
    },
  )

  test.each<[string, (cluster: SimulatedCluster, relay: string) => void]>([
    ['crashes', (cluster, relay) => cluster.crash(relay)],
    ['leaves', (cluster, relay) => cluster.leave(relay)],
    ['is paused', (cluster, relay) => cluster.pause(relay)],
    ['is cut off from the dialler', ({ network }, relay) => network.cut('a', relay)],
    ['is cut off from the peer', ({ network }, relay) => network.cut('b', relay)],
  ])('the next channel uses another relay if the first relay %s [slow]', (_, fault) => {
    const { cluster, network, reach, reported } = startCluster(['a', 'b', 'c', 'd'], { link: { latencyMs } })
    cut(network)
    reach(5000)
    cluster.advanceBy(10_000)
    fault(cluster, /through (\w)/.exec(String(reported('relayed')))![1]!)
    reach(2500)
  })
})

test.each<[string, (cluster: SimulatedCluster) => void, number]>([
  ['has crashed', (cluster) => cluster.crash('b'), 10],
  ['has vanished', (cluster) => cluster.network.partition(['b']), 2000],
  ['is paused', (cluster) => cluster.pause('b'), 5000],
])(
  "if a peer %s, relaying doesn't delay channel failures, and only one relay search runs [slow]",
  (_, fault, closedMs) => {
    const others = ['c', 'd', 'e', 'f', 'g', 'h', 'i']
    const { cluster, network, a, dial, reported } = startCluster(['a', 'b', ...others])
    const dials = ['a', ...others].map((name) =>
      jest.spyOn(network.transportAt(cluster.gossip(name).address)!.connections!, 'dial$'),
    )
    fault(cluster)
    const attempts = Array.from({ length: 20 }, dial)
    cluster.advanceBy(closedMs)
    for (const { events } of attempts) expect(events).toEqual([expect.stringMatching(/^closed/)])
    cluster.advanceBy(20_000)
    // A search asks four relays, and each relay dials once. The remaining dials probe the direct link.
    expect(dials.flatMap(({ mock }) => mock.calls).length - attempts.length).toBeLessThanOrEqual(12)
    expect([reported('relayed'), a.namespace('relay').get('unreachable')]).toEqual([[], undefined])
  },
)

test.each<[string, (applicant: { name: string; address: string }, at: string) => boolean]>([
  ["the peer rejects the dialler's address", ({ address }, at) => at !== 'b' || address !== 'a'],
  ["the dialler rejects the peer's address", ({ address }, at) => at !== 'a' || address !== 'b'],
])('a relay doesn\'t bypass "admit" when %s', (_, admits) => {
  const cluster = new SimulatedCluster()
  const start = (name: string) => cluster.start(name, { options: { admit: (applicant) => admits(applicant, name) } })
  start('c')
  const a = start('a')
  const b = start('b')
  const options = { service: 'echo', maxFrameBytes: 100, accept: echo }
  const [channels] = [a, b].map((node) => hostFor(node).openChannels(options))
  cluster.advanceBy(10_000)
  cut(cluster.network)
  const closed = jest.fn()
  for (let i = 0; i < 2; i++) {
    channels!.connect(b.name, b.address, { ...ignored, opened: () => undefined, closed })
    cluster.advanceBy(5000)
  }
  expect(closed).toHaveBeenLastCalledWith(expect.stringContaining('rejected by the "admit" option'))
})

test("a relay applies backpressure while the receiver isn't reading, then delivers everything in order", () => {
  const received: number[] = []
  const accept = (channel: Channel): ChannelEvents => ({
    ...ignored,
    received: (frame) => (frame.length < 10 ? channel.write(frame) : received.push(frame[0]!)),
  })
  const { cluster, network, reach } = startCluster(['a', 'b', 'c'], {}, accept)
  cut(network)
  const { channel, events } = reach(5000)
  let written = 0
  const writeFor = (ms: number): void => {
    for (let passedMs = 0; passedMs < ms; passedMs += 50) {
      if (written === 0 || events.splice(0).includes('drained'))
        while (channel.write(Buffer.alloc(200_000, written++)));
      cluster.advanceBy(50)
    }
  }
  cluster.pause('b')
  writeFor(1000)
  // Each of the two simulated connections buffers 1 MiB.
  expect(written).toBeLessThan(20)
  cluster.resume('b')
  writeFor(200)
  cluster.advanceBy(100)
  expect(written).toBeGreaterThan(20)
  expect(received).toEqual(Array.from({ length: written }, (_, i) => i))
})

test('a channel opens even if its relay accepts an offer just as the peer withdraws it [slow]', () => {
  const { cluster, network, dial, reach } = startCluster(['a', 'b', 'c'], { link: { latencyMs: 80 } })
  cutAndBlock(network)
  reach(9000)
  // The relay uses the oldest of four offers, and each offer lasts 10 s, so these intervals hit offers just before they
  // expire.
  const attempts = Array.from({ length: 40 }, (_, step) => {
    cluster.advanceBy(2400 + 5 * step)
    return dial()
  })
  cluster.advanceBy(5000)
  for (const { events } of attempts) expect(events).toEqual(['opened'])
})

test('a relay limits its number of tunnels, and accepts a new one after another closes [slow]', () => {
  const { cluster, network, dial, attempt, reach } = startCluster(['a', 'b', 'c'])
  cut(network)
  const first = reach(5000)
  // Allow all the handshakes to run concurrently.
  network.connectionLimits.maxUnprovenConnections = Infinity
  const others = Array.from({ length: maxForwarded - 1 }, dial)
  cluster.advanceBy(100)
  expect(new Set(others.map(({ events }) => events[0]))).toEqual(new Set(['opened']))
  expect(attempt().events[0]).toMatch(/^closed/)
  first.channel.end()
  reach(100)
})

test('a direct channel to a busy peer stays open when a second channel has to use a relay', () => {
  const { cluster, network, a, reach } = startCluster(['a', 'b', 'c'])
  const open = reach(100)
  const connections = network.transportAt(a.address)!.connections!
  const { dial$ } = connections
  // Simulate a busy `b`: its machine accepts new connections from `a`, but the process never reads them.
  jest
    .spyOn(connections, 'dial$')
    .mockImplementation((to) =>
      dial$(to).pipe(tap((connection) => to.host === 'b' && Object.assign(connection, { write: () => true }))),
    )
  reach(10_000)
  open.channel.write(Buffer.from('still open'))
  cluster.advanceBy(100)
  expect(open.events).toEqual(['still open'])
})
