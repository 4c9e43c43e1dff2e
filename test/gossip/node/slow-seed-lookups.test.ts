import { map, NEVER, type Observable, of, timer } from 'rxjs'
import { createGossip } from '../../../src/gossip/node/gossip.js'
import { SimulatedCluster } from '../../../src/tools/testing/simulated-cluster.js'

/** Starts a node that is one of its own seeds. Nobody answers at its other seed's name until that is looked up. */
const beside = (lookUp$: (cluster: SimulatedCluster) => Observable<readonly string[]>, aloneAfterMs?: number) => {
  const bootstrap = aloneAfterMs === undefined ? undefined : { aloneAfterMs }
  const cluster = new SimulatedCluster()
  cluster.start('running')
  cluster.network.partition(['running', 'new'], ['seed'])
  const time = cluster.time('running')
  const resolve = (host: string): Observable<readonly string[]> =>
    host === 'seed' ? lookUp$(cluster) : timer(1, time).pipe(map(() => []))
  const gossip = createGossip(
    { cluster: 'simulation', name: 'new', host: 'new', port: 7000, seeds: ['new:7000', 'seed:7000'], bootstrap },
    { transport: Object.assign(cluster.network.transport(), { resolve }), scheduler: time, clock: time.clock },
  )
  gossip.diagnostics$.subscribe()
  void gossip.start()
  const advanceBy = (ms: number): Promise<unknown> => cluster.runUntilAsync(() => false, ms, 1000)
  return { gossip, advanceBy }
}

describe('a node that may bootstrap a cluster', () => {
  it("waits for a seed's first lookup", async () => {
    const { gossip, advanceBy } = beside(({ scheduler }) => timer(30_000, scheduler).pipe(map(() => ['running'])))
    await advanceBy(29_000)
    expect(gossip.status).toBe('joining')
    await advanceBy(3000)
    expect([gossip.status, gossip.peers.size]).toEqual(['ready', 1])
  })

  it('gives up on a lookup after two minutes', async () => {
    const { gossip, advanceBy } = beside(() => NEVER)
    await advanceBy(119_000)
    expect(gossip.status).toBe('joining')
    await advanceBy(16_000)
    expect(gossip.status).toBe('ready')
  })

  it("doesn't wait for a slow lookup beyond `aloneAfterMs`", async () => {
    const { gossip, advanceBy } = beside(() => NEVER, 3000)
    await advanceBy(4000)
    expect(gossip.status).toBe('ready')
  })

  it('still tries each seed once if `aloneAfterMs` is 0', async () => {
    const { gossip, advanceBy } = beside(({ scheduler }) => timer(50, scheduler).pipe(map(() => ['running'])), 0)
    await advanceBy(40)
    expect(gossip.status).toBe('joining')
  })

  it('waits only for the silence of a seed that was looked up promptly', async () => {
    const { gossip, advanceBy } = beside(() => of([]))
    await advanceBy(15_000)
    expect(gossip.status).toBe('ready')
  })
})
