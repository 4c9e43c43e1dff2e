import { row } from '../../core/support/make.js'
import { RecordedCluster } from '../recorded-cluster.js'

describe('a peer that has left (see scalecube 176)', () => {
  it('is not revived by old messages, and returns only with a new generation [slow]', () => {
    const cluster = new RecordedCluster({ failedGraceMs: 20_000 })
    const sent = cluster.recordMessages()
    const [a, , c] = cluster.join('a', 'b', 'c')
    const old = sent.filter(({ to }) => to === 'a')
    cluster.leave('c')
    cluster.advanceBy(100)
    for (const { message } of old) a.receive(message)
    a.replyTo([row({ name: 'c', generation: c.sender.generation, heartbeat: 1000 })])
    a.tell(c.delta({ heartbeat: 1001 }))
    cluster.advanceBy(10_000)
    expect(a.eventsOf('c')).toEqual(['joined', 'left'])
    cluster.restart('c')
    cluster.advanceBy(3000)
    expect(a.eventsOf('c')).toEqual(['joined', 'left', 'restarted'])
  })

  it('is forgotten after the grace period, and only a newer heartbeat brings it back', () => {
    const cluster = new RecordedCluster({ failedGraceMs: 5000 })
    const [a, b] = cluster.join('a', 'b')
    cluster.leave('b')
    cluster.advanceBy(7000)
    a.tell(b.delta())
    expect(a.eventsOf('b')).toEqual(['joined', 'left', 'forgotten'])
    a.tell(b.delta({ heartbeat: b.state.own.heartbeat + 1 }))
    expect(a.eventsOf('b')).toEqual(['joined', 'left', 'forgotten', 'joined'])
  })
})

describe('a peer that restarts at a new address (see memberlist 157, cortex 2130, casskop 170)', () => {
  it('is treated as the same peer, and is dialled only at the new address', () => {
    const cluster = new RecordedCluster()
    const [a, b] = cluster.join('a', 'b', 'c')
    cluster.crash('c')
    cluster.advanceBy(5000)
    const moved = cluster.add('c', { host: 'moved' })
    cluster.advanceBy(8000)
    for (const node of [a, b]) {
      expect(node.gossip.peers.get('c')).toMatchObject({ address: moved.gossip.address, status: 'alive' })
      expect([node.gossip.peers.size, node.eventsOf('c')]).toEqual([2, ['joined', 'failed', 'restarted']])
    }
    expect(new Set(cluster.messagesWithin(20_000).map(({ to }) => to))).toEqual(new Set(['a', 'b', 'moved']))
  })
})

describe('if a leave message (see scalecube 176)', () => {
  it('reaches nobody, its sender is declared failed', () => {
    const cluster = new RecordedCluster()
    const [a] = cluster.join('a', 'b', 'c')
    cluster.network.partition(['c'])
    cluster.leave('c')
    cluster.advanceBy(15_000)
    expect(a.eventsOf('c')).toEqual(['joined', 'failed'])
  })

  it.each([0, 3])('reaches only one node, it still spreads to all the others (`rumorFanout` %i)', (rumorFanout) => {
    const cluster = new RecordedCluster({ rumorFanout })
    const [a, b, c, d] = cluster.join('a', 'b', 'c', 'd', 'e')
    cluster.network.partition(['a', 'e'])
    cluster.leave('e')
    cluster.until(() => a.statuses.e === 'left', 100, 1)
    cluster.network.partition(['e'])
    cluster.advanceBy(10_000)
    for (const node of [a, b, c, d]) expect(node.eventsOf('e')).toEqual(['joined', 'left'])
  })
})
