import { RecordedCluster, type RecordedNode } from '../recorded-cluster.js'
import { hosts } from '../support.js'

/** Returns the names of the members that the node would introduce to a newcomer. */
const introducedBy = (node: RecordedNode): string[] =>
  node
    .replyTo([])
    .deltas.map(({ name }) => name)
    .sort()

describe('when it wakes up, a node', () => {
  it.each([
    [10_000, ['a', 'b']],
    [20_000, ['a']],
  ])(
    'that was paused for %i ms introduces only %j to newcomers, then all live peers after their next heartbeat',
    (pausedMs, expected) => {
      const cluster = new RecordedCluster()
      const [a] = cluster.join('a', 'b')
      cluster.pause('a')
      cluster.advanceBy(pausedMs)
      cluster.resume('a')
      expect(introducedBy(a)).toEqual(expected)
      cluster.advanceBy(2000)
      expect(introducedBy(a)).toEqual(['a', 'b'])
    },
  )

  it('whose monotonic clock was frozen gossips a failure, but not an old leave that still looks recent', () => {
    const cluster = new RecordedCluster()
    const [a] = cluster.join('a', 'crashed', 'departed')
    cluster.crash('crashed')
    cluster.leave('departed')
    cluster.advanceBy(5000)
    cluster.time('a').step(3_600_000)
    expect(introducedBy(a)).toEqual(['a', 'crashed'])
  })

  it("doesn't let a new node become ready with an incomplete member list", () => {
    const cluster = new RecordedCluster()
    cluster.join('a', 'b', 'c')
    cluster.time('a').step(3_600_000)
    const { gossip } = cluster.add('new')
    cluster.until(() => gossip.status === 'ready', 3000, 1)
    expect([...gossip.peers.keys()].sort()).toEqual(['a', 'b', 'c'])
  })

  it.each([1, 2, 3, 4])("doesn't tell newer members about peers that left while it slept (seed %i) [slow]", (seed) => {
    const cluster = new RecordedCluster({}, { seed })
    const add = (name: string) => cluster.add(name, { seeds: ['api'], machine: name })
    const departed = hosts(4, 'old')
    for (const name of ['api', 'sleeper', ...departed]) add(name)
    cluster.advanceBy(3000)
    cluster.network.isolate('sleeper') // a suspended machine doesn't buffer packets
    cluster.pause('sleeper')
    for (const name of departed) cluster.leave(name)
    cluster.advanceBy(500)
    for (const name of departed) cluster.switchOff(name)
    cluster.advanceBy(65_000)
    const newer = hosts(4, 'new').map(add)
    cluster.advanceBy(2000)
    cluster.network.heal()
    cluster.resume('sleeper')
    cluster.advanceBy(10_000)
    expect(newer.flatMap(({ events }) => events).filter(({ peer }) => departed.includes(peer))).toEqual([])
  })
})
