import type { FlatOptions } from '../../../../src/gossip/node/options/config.js'
import { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'
import { messageBytes } from '../../../../src/gossip/network/wire/codec.js'
import { entryBytes } from '../../../../src/gossip/network/wire/peer-state.js'

const names = ['a', 'b', 'c', 'd', 'e', 'f']
const keys = Array.from({ length: 100 }, (_, i) => `k${i}`)
const value = 'x'.repeat(1000)

type Options = FlatOptions

/** Turns rumors off. */
const byRounds = { rumorFanout: 0 }

/** Creates six nodes and has each of `writers` publish 100 KB. All nodes except `a` use the given limits. */
const filled = (writers: readonly string[], limits: Options, options: Options = {}): SimulatedCluster => {
  const cluster: SimulatedCluster = new SimulatedCluster({ seed: 3, link: { latencyMs: 2 }, settings: options })
  for (const name of names) cluster.start(name, name === 'a' ? {} : { settings: limits })
  cluster.advanceBy(5000)
  for (const key of keys) {
    const write = { key, value, deadlineMs: Infinity, bytes: entryBytes(key, value) }
    for (const name of writers) cluster.node(name).writes.write(write) // bypasses `set`, which would enforce the writer's share
    cluster.advanceBy(200)
  }
  cluster.advanceBy(30_000)
  return cluster
}

/** Runs for the given time, and returns the average bytes sent per node per second. */
const traffic = (cluster: SimulatedCluster, seconds: number): number => {
  let bytes = 0
  cluster.network.tap((message) => {
    bytes += messageBytes(message)
  })
  cluster.advanceBy(seconds * 1000)
  cluster.network.tap(undefined)
  return bytes / seconds / cluster.names.length
}

const held = (cluster: SimulatedCluster, by: string, of: string): number =>
  cluster.gossip(by).entries(cluster.gossip(of).name).size

describe("maps that exceed the receiver's limits", () => {
  // The last column is each node's traffic in bytes per second if the maps are resent in every exchange, which we
  // measured by disabling the backoff. With the backoff, the traffic is under 1% of that, and we allow up to 5%.
  it.each([
    ['at `maxStateBytes`', names, { maxStateBytes: 150_000 }, 203_000],
    ['at `maxKeysPerPeer`', ['a'], { maxKeysPerPeer: 10 }, 72_000],
  ])('are resent with increasing backoff while the receiver is %s [slow]', (_, writers, limits, withoutBackoff) => {
    const cluster = filled(writers, limits)
    expect(held(cluster, 'b', 'a')).toBeLessThan(keys.length)
    expect(traffic(cluster, 64)).toBeLessThan(0.05 * withoutBackoff)
  })

  it("don't block other peers' writes [slow]", () => {
    const cluster = filled(['a'], { maxKeysPerPeer: 10 }, byRounds)
    for (let i = 0; i < 20; i++) {
      cluster.gossip('b').set('k', i)
      const others = names.filter((name) => name !== 'b')
      const isThere = (): boolean => others.every((name) => cluster.gossip(name).value('b:7000', 'k') === i)
      expect(cluster.runUntil(isThere, 6000)).toBeDefined()
    }
  })

  it('are accepted when there is room again', () => {
    const cluster = filled(['a'], { maxStateBytes: 60_000 }, byRounds)
    expect(held(cluster, 'b', 'a')).toBeLessThan(keys.length)
    for (const key of keys.slice(20)) cluster.gossip('a').delete(key)
    const others = names.slice(1)
    expect(cluster.runUntil(() => others.every((name) => held(cluster, name, 'a') === 20), 20_000)).toBeDefined()
  })

  it('are accepted within 3 s when their writer restarts with a smaller map [slow]', () => {
    const cluster = filled(['a'], { maxStateBytes: 60_000 }, byRounds)
    cluster.crash('a')
    cluster.start('a')
    cluster.gossip('a').set('small', 1)
    const others = names.slice(1)
    expect(cluster.runUntil(() => others.every((name) => held(cluster, name, 'a') === 1), 3000)).toBeDefined()
  })
})
