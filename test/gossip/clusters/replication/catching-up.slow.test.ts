import { catchUpMs } from '../../../../bench/state/long-link.js'
import { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'
import { differences } from '../../../../src/tools/testing/views.js'
import { messageBytes } from '../../../../src/gossip/network/wire/codec.js'

const names = ['a', 'b', 'c', 'd', 'e', 'f']
const keys = Array.from({ length: 200 }, (_, i) => `k${i}`)
const valueBytes = 1000
/** The size of the whole cluster's state, which fills about twenty messages. */
const stateBytes = names.length * keys.length * valueBytes

const started = ({ latencyMs = 2, loss = 0, seed = 3 } = {}): SimulatedCluster => {
  const cluster: SimulatedCluster = new SimulatedCluster({ seed, link: { latencyMs, loss } })
  cluster.startMany(names)
  cluster.advanceBy(5000)
  return cluster
}

/** Has each writer set every key, at five keys per second. */
const write = (cluster: SimulatedCluster, writers: readonly string[], letter: string): void => {
  for (const key of keys) {
    for (const name of writers) cluster.gossip(name).set(key, letter.repeat(valueBytes))
    cluster.advanceBy(200)
  }
}

const isEqual = (cluster: SimulatedCluster) => (): boolean => differences(cluster).length === 0

const counted = (cluster: SimulatedCluster): { bytes: number } => {
  const sent = { bytes: 0 }
  cluster.network.tap((message) => {
    sent.bytes += messageBytes(message)
  })
  return sent
}

describe('a new node', () => {
  it('learns of all peers within 300 ms, and has their values a second later', () => {
    const cluster = started()
    write(cluster, names, 'x')
    cluster.advanceBy(10_000)
    const sent = counted(cluster)
    const newcomer = cluster.start('newcomer')
    expect(cluster.runUntil(() => newcomer.peers.size === names.length, 10_000)).toBeLessThanOrEqual(300)
    expect(cluster.runUntil(isEqual(cluster), 60_000)).toBeLessThanOrEqual(1000)
    expect(sent.bytes).toBeLessThan(1.5 * stateBytes)
  })

  it('copies 3.6 MB within a second over an encrypted link with an 80 ms round trip', () => {
    expect(catchUpMs({ entries: 30_000, roundTripMs: 80 })).toBeLessThanOrEqual(1000)
  })

  it("doesn't rebroadcast the state that it copies", () => {
    const cluster = started({ latencyMs: 50 })
    write(cluster, names, 'x')
    cluster.advanceBy(10_000)
    let bytes = 0
    cluster.network.tap((message, from) => {
      if (from.host === 'newcomer') bytes += messageBytes(message)
    })
    cluster.start('newcomer')
    cluster.advanceBy(10_000)
    expect(isEqual(cluster)()).toBe(true)
    expect(bytes).toBeLessThan(0.1 * stateBytes)
  })

  // A lost packet costs at least 200 ms, or a second while connecting, so about one join in twenty takes over 0.5 s.
  it('usually knows all peers within 0.5 s, and their values 2 s later, with 5 percent packet loss', () => {
    const joinsMs = [1, 2, 3, 4, 5].map((seed) => {
      const cluster = started({ loss: 0.05, seed })
      write(cluster, names, 'x')
      cluster.advanceBy(10_000)
      const newcomer = cluster.start('newcomer')
      const joinMs = cluster.runUntil(() => newcomer.peers.size === names.length, 10_000) ?? Infinity
      expect(cluster.runUntil(isEqual(cluster), 60_000)).toBeLessThanOrEqual(2000)
      return joinMs
    })
    expect(joinsMs.filter((ms) => ms <= 500).length).toBeGreaterThan(joinsMs.length / 2)
    expect(Math.max(...joinsMs)).toBeLessThanOrEqual(1500)
  })

  it('does not keep requesting state that exceeds its capacity', () => {
    const cluster = started()
    write(cluster, names, 'x')
    cluster.advanceBy(10_000)
    const sent = counted(cluster)
    cluster.start('newcomer', { settings: { maxStateBytes: stateBytes / 4 } })
    cluster.advanceBy(10_000)
    expect(sent.bytes).toBeLessThan(1.5 * stateBytes)
  })
})

test("nodes that learn of each other through a hub fetch each other's values within 3 s", () => {
  const options = { maxMessageBytes: 8192, maxEntryBytes: 2048 }
  const cluster: SimulatedCluster = new SimulatedCluster({ seed: 3, link: { latencyMs: 2 }, settings: options })
  for (const name of names) cluster.start(name, { seeds: ['hub'] })
  write(cluster, names, 'x')
  cluster.advanceBy(100_000)
  cluster.start('hub')
  const isMet = (): boolean => names.every((name) => cluster.gossip(name).peers.size === names.length)
  expect(cluster.runUntil(isMet, 60_000)).toBeDefined()
  expect(cluster.runUntil(isEqual(cluster), 60_000)).toBeLessThanOrEqual(3000)
})

test("two nodes that catch up at the same time don't transfer writes twice", () => {
  const cluster: SimulatedCluster = new SimulatedCluster({
    seed: 3,
    link: { latencyMs: 2 },
    settings: { rumorFanout: 0 },
  })
  for (const name of ['a', 'b']) cluster.start(name, { seeds: ['hub'] })
  write(cluster, ['a', 'b'], 'x')
  cluster.advanceBy(100_000)
  const sent = counted(cluster)
  cluster.start('hub')
  expect(cluster.runUntil(isEqual(cluster), 60_000)).toBeDefined()
  const neededBytes = 2 * 2 * keys.length * valueBytes
  expect(sent.bytes).toBeLessThan(1.2 * neededBytes)
})

test('nodes on fast local links copy 1 MB from a distant peer within 2 s', () => {
  const cluster: SimulatedCluster = new SimulatedCluster({ seed: 2 })
  for (const name of names.slice(0, -1)) {
    cluster.network.setLink('f', name, { latencyMs: 150 })
    cluster.network.setLink(name, 'f', { latencyMs: 150 })
  }
  cluster.startMany(names)
  cluster.advanceBy(20_000)
  for (let i = 0; i < 1000; i++) cluster.gossip('f').set(`k${i}`, 'x'.repeat(valueBytes))
  expect(cluster.runUntil(isEqual(cluster), 60_000)).toBeLessThanOrEqual(2000)
})

test('a node catches up within 5 s after an 80-second partition', () => {
  const cluster = started()
  write(cluster, names, 'x')
  cluster.network.partition(names.slice(1), ['a'])
  write(cluster, names.slice(1), 'y')
  write(cluster, names.slice(1), 'z')
  cluster.network.heal()
  expect(cluster.runUntil(isEqual(cluster), 120_000)).toBeLessThanOrEqual(5000)
})
