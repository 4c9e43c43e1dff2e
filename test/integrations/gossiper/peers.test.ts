import { SimulatedCluster } from 'grapevine-rx/testing'
import { Subject, timer } from 'rxjs'
import { Peers } from '../../../src/integrations/gossiper/peers.js'

/**
 * Starts a gateway that watches a worker, which has set a lease and a permanent value. `expired` records the arguments
 * of each `expire` event. `changes` records the worker's `new_peer`, `peer_failed` and `peer_alive` events, along with
 * whether the worker was listed as alive at the time.
 */
const start = (ttlMs: number) => {
  const cluster = new SimulatedCluster({ options: { tuning: { failedGraceMs: 10_000 } } })
  const [, worker, gateway] = cluster.startMany(['seed', 'worker', 'gateway'])
  const expired: unknown[][] = []
  const changes: [event: string, isAlive: boolean][] = []
  const peers: Peers = new Peers([], (event, ...args) => {
    if (event === 'expire') expired.push(args)
    else if (event.includes('peer') && String(args[0]) === worker.name)
      changes.push([event, peers.names('alive').includes(worker.name)])
  })
  const following = peers.follow(gateway)
  cluster.advanceBy(3000)
  const expiresAt = cluster.now() + ttlMs
  worker.set('lease', 'job-1', expiresAt)
  worker.set('lasting', 1)
  cluster.advanceBy(500)
  const restartGateway = (stoppedMs: number): void => {
    following.unsubscribe()
    cluster.leave('gateway')
    cluster.advanceBy(stoppedMs)
    peers.restart()
    cluster.network.setLink('seed', 'gateway', { latencyMs: 300 })
    cluster.network.setLink('worker', 'gateway', { latencyMs: 300 })
    peers.follow(cluster.start('gateway'))
  }
  return { cluster, worker, peers, expired, changes, expiresAt, restartGateway }
}

type Setup = ReturnType<typeof start>

test.each<[string, (setup: Setup) => unknown]>([
  ['its peer restarts', ({ cluster }) => cluster.restart('worker')],
  ['its peer is forgotten', ({ cluster }) => cluster.leave('worker')],
  [
    'its peer leaves while this process is stopped',
    ({ cluster, restartGateway }) => {
      cluster.leave('worker')
      restartGateway(1000)
    },
  ],
])('a Gossiper emits "expire" for a lease exactly once, at its expiry time, even if %s', (_, lose) => {
  const setup = start(15_000)
  const { cluster, worker, peers, expired, expiresAt } = setup
  lose(setup)
  cluster.advanceBy(expiresAt - cluster.now() - 10)
  expect([peers.keys(worker.name), expired]).toEqual([[], []])
  cluster.advanceBy(300)
  expect(expired).toEqual([[worker.name, 'lease', 'job-1', expect.closeTo(expiresAt, -1)]])
  cluster.advanceBy(1000)
  expect(expired).toHaveLength(1)
})

test('a Gossiper doesn\'t emit "expire" at a lease\'s old expiry time if the restarted peer sets the lease again', () => {
  const { cluster, worker, peers, expired } = start(5000)
  cluster.restart('worker').set('lease', 'job-2', { ttlMs: 60_000 })
  cluster.advanceBy(6000)
  expect([peers.value(worker.name, 'lease'), expired]).toEqual(['job-2', []])
})

test('a Gossiper doesn\'t emit "expire" for a lease that was renewed while the Gossiper was stopped', () => {
  const { cluster, worker, peers, expired, restartGateway } = start(2000)
  timer(0, 300, cluster.time('worker')).subscribe(() => worker.set('lease', 'job-1', { ttlMs: 2000 }))
  restartGateway(3000)
  cluster.advanceBy(5000)
  expect([peers.value(worker.name, 'lease'), expired]).toEqual(['job-1', []])
})

describe('peer_failed and peer_alive', () => {
  const met = ['new_peer', true]
  const failed = ['peer_failed', false]
  const returned = ['peer_alive', true]

  test('come in pairs, even if the peer is forgotten before it returns', () => {
    const { cluster, worker, peers, changes } = start(1000)
    for (let i = 0; i < 2; i++) {
      cluster.leave('worker')
      cluster.advanceBy(15_000)
      expect(peers.names('all')).not.toContain(worker.name)
      cluster.start('worker')
      cluster.advanceBy(3000)
    }
    expect(changes).toEqual([met, failed, returned, failed, returned])
  })

  test('are not emitted for a peer that keeps running while this process restarts', () => {
    const { cluster, worker, peers, changes, restartGateway } = start(1000)
    restartGateway(1000)
    expect(peers.names('alive')).toContain(worker.name)
    cluster.advanceBy(30_000)
    expect(changes).toEqual([met])
  })

  test('are emitted if a peer is still missing 20 s after this process restarts, and then returns', () => {
    const { cluster, changes, restartGateway } = start(1000)
    timer(1000, cluster.scheduler).subscribe(() => void cluster.gossip('worker').leave())
    restartGateway(5000)
    cluster.advanceBy(19_000)
    expect(changes).toEqual([met])
    cluster.advanceBy(2000)
    expect(changes).toEqual([met, failed])
    cluster.start('worker')
    cluster.advanceBy(5000)
    expect(changes).toEqual([met, failed, returned])
  })

  test('are not emitted for a seed that was never reached', () => {
    const cluster = new SimulatedCluster()
    const peers = new Peers(['seed:7000'], () => undefined)
    peers.restart()
    peers.follow(cluster.start('gateway'))
    cluster.advanceBy(30_000)
    expect(peers.names('alive')).toEqual(['seed:7000'])
  })
})

test('a Gossiper emits peer_alive if one of the last 16,384 forgotten peers returns, and new_peer for older ones', () => {
  const membership$ = new Subject<{ kind: string; peer: string }>()
  const gateway = Object.defineProperty(new SimulatedCluster().start('gateway'), 'membership$', { value: membership$ })
  const emit = jest.fn<undefined, unknown[]>()
  new Peers([], emit).follow(gateway)
  const eventAfter = (kind: string, port: number) => {
    membership$.next({ kind, peer: `worker:${port}` })
    return emit.mock.lastCall?.[0]
  }
  for (let port = 1; port <= 16_385; port++) for (const kind of ['joined', 'left', 'forgotten']) eventAfter(kind, port)
  expect([eventAfter('joined', 1), eventAfter('joined', 2)]).toEqual(['new_peer', 'peer_alive'])
})
