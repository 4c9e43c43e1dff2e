// A node whose port is blocked stays in the cluster through its outbound connections.
import { createMessages } from 'grapevine-rx/messages'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { interval } from 'rxjs'
import { attach, numbers, outcomeOf } from './simulated.js'

// If a seed's address differs from the one its node advertises, as with a load balancer, each exchange opens a new
// connection.
test.each([1, 2, 3, 4])(
  'a stream survives when its source starts refusing connections but keeps redialling a seed (random seed %i)',
  (seed) => {
    const cluster = new SimulatedCluster({ seed })
    cluster.network.setDns('pod-a', ['a'])
    const failed: string[] = []
    const gossip = cluster.start('a', { seeds: [], options: { advertise: 'pod-a:7000' } })
    gossip.failures$.subscribe(({ peer }) => failed.push(peer))
    cluster.start('b', { seeds: ['a'] })
    const a = attach(cluster, 'a')
    const b = attach(cluster, 'b')
    b.answerStream('ticks', () => interval(1000, cluster.scheduler))
    cluster.advanceBy(5000)
    const ticks = outcomeOf(a.stream(b.name, 'ticks'))
    cluster.advanceBy(500)

    cluster.network.blockInbound('b', 'reject')
    cluster.advanceBy(30_000)
    expect(failed).toEqual([])
    expect(ticks).toEqual(numbers(30))
  },
)

describe.each(['drop', 'reject'] as const)('a node that starts behind a blocked port (%s)', (mode) => {
  test.each([
    { peers: 1, latencyMs: 1 },
    { peers: 3, latencyMs: 1 },
    { peers: 3, latencyMs: 80 },
  ])(
    'is ready and gets a broadcast from every peer within 5 s (peers: $peers, latency: $latencyMs ms)',
    ({ peers, latencyMs }) => {
      const cluster = new SimulatedCluster({ link: { latencyMs } })
      const senders = cluster.startMany(['a', 'b', 'c'].slice(0, peers)).map((gossip) => createMessages(gossip))
      cluster.advanceBy(8000)

      cluster.network.blockInbound('new', mode)
      const gossip = cluster.start('new', { seeds: ['a'] })
      const heard = new Set<string>()
      createMessages(gossip)
        .of$('hello')
        .subscribe(({ peer }) => heard.add(peer))
      for (const i of numbers(20)) {
        for (const sender of senders) sender.broadcast('hello', i)
        cluster.advanceBy(250)
      }
      expect(gossip.members.get(gossip.name)?.isReady).toBe(true)
      expect(heard.size).toBe(peers)
    },
  )
})
