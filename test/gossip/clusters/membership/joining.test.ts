import { differences } from '../../../../src/tools/testing/index.js'
import { RecordedCluster } from '../recorded-cluster.js'
import { hosts } from '../support.js'

const converge = (cluster: RecordedCluster, withinMs: number): number =>
  cluster.until(() => differences(cluster).length === 0, withinMs, 500)

test('with `fanout` 2 in a three-node cluster, every round contacts both peers (see memberlist 350) [slow]', () => {
  const cluster = new RecordedCluster({ fanout: 2 })
  const [a] = cluster.join('a', 'b', 'c')
  const contacted = new Set<string>()
  a.gossip.rounds$.subscribe(({ contacts }) =>
    contacted.add(
      contacts
        .map(({ peer }) => peer)
        .sort()
        .join(),
    ),
  )
  for (let second = 0; second < 30; second++) {
    a.gossip.set('second', second) // an idle cluster would skip rounds
    cluster.advanceBy(1000)
  }
  expect([...contacted]).toEqual(['b,c'])
})

describe('a node that has lost its peers (see memberlist 222, 311; serf 333)', () => {
  it('reports its seed as unreachable, and rejoins when the forgotten seed restarts', () => {
    const cluster = new RecordedCluster({ failedGraceMs: 30_000 })
    const [, b] = cluster.join('a', 'b')
    cluster.crash('a')
    cluster.advanceBy(120_000)
    expect([b.statuses, b.reported('unreachable').length]).toEqual([{}, 1])
    cluster.add('a', { seeds: [] })
    converge(cluster, 12_000)
  })

  it('rejoins after a partition in which both halves declared each other failed [slow]', () => {
    const cluster = new RecordedCluster()
    const nodes = cluster.join(...hosts(6))
    cluster.network.partition(hosts(3))
    cluster.until(() => nodes.every(({ state }) => state.peers.live.size === 2), 25_000)
    for (const { gossip } of nodes) gossip.set('during', gossip.name)
    cluster.advanceBy(5000)
    cluster.network.heal()
    converge(cluster, 15_000)
  })

  it('reconnects within 15 s when five failed peers restart together [slow]', () => {
    const cluster = new RecordedCluster()
    const [a] = cluster.join('a', ...hosts(5))
    for (const name of hosts(5)) cluster.crash(name)
    cluster.until(() => a.state.peers.live.size === 0, 20_000)
    for (const name of hosts(5)) cluster.restart(name)
    converge(cluster, 15_000)
  })
})
