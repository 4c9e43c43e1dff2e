import { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'
import type { SimulatedClusterOptions } from '../../../../src/tools/testing/simulated-cluster-options.js'
import { restingMs } from './world.js'

/** Returns the rounds that the nodes run in the next 10 s. */
const nextRounds = (cluster: SimulatedCluster, hosts: readonly string[]) => {
  const rounds: { readonly atMs: number; readonly reasons: readonly string[] }[] = []
  for (const host of hosts)
    cluster.gossip(host).rounds$.subscribe(({ contacts }) => {
      rounds.push({ atMs: cluster.now(), reasons: contacts.map(({ reason }) => reason) })
    })
  cluster.advanceBy(10_000)
  return rounds
}

const hosts = ['a', 'b', 'c']

const rested = (options: SimulatedClusterOptions): SimulatedCluster => {
  const cluster = new SimulatedCluster(options)
  cluster.startMany(hosts)
  cluster.advanceBy(restingMs)
  return cluster
}

const withDnsSeeds = (seed: number): SimulatedCluster => {
  const cluster = new SimulatedCluster({ seed, link: { latencyMs: 10, jitterMs: 1 } })
  cluster.network.setDns('a.internal', ['a'])
  cluster.network.setDns('b.internal', ['b'])
  cluster.start('a', { seeds: ['a', 'b.internal'] })
  cluster.start('b', { seeds: ['a.internal'] })
  cluster.advanceBy(restingMs)
  return cluster
}

/** Pauses `a` as it learns that `c` has left, for long enough that it's still at rest when it resumes. */
const withLongPause = (seed: number): SimulatedCluster => {
  const cluster = rested({ seed })
  const pauses = cluster.gossip('a').membership$.subscribe(() => cluster.pause('a'))
  cluster.leave('c')
  cluster.advanceBy(20_000)
  pauses.unsubscribe()
  cluster.resume('a')
  cluster.advanceBy(20_000)
  return cluster
}

/** Checks the setups in which a resting node needs a rule of its own. Returns whether each property holds. */
export const setupProperties = (seed: number): Record<string, boolean> => {
  const regular = nextRounds(rested({ seed, regularRounds: true }), ['a'])
  const small = nextRounds(rested({ seed, options: { limits: { maxDigestBytes: 1000 } } }), hosts)
  return {
    'rounds without jitter stay regular': new Set(regular.map(({ atMs }) => atMs % 1000)).size === 1,
    "a node with small digests doesn't rest": small.every(({ reasons }) => reasons.includes('live')),
    "contacts through a seed's DNS name start no rounds": nextRounds(withDnsSeeds(seed), ['a']).length < 16,
    'a neighbor that has left gets no contacts': nextRounds(withLongPause(seed), ['a']).every(
      ({ reasons }) => !reasons.includes('failed'),
    ),
  }
}
