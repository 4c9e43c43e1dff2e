import { SimulatedCluster } from '../../../src/tools/testing/index.js'
import { record, VirtualCluster } from '../../support/virtual-cluster.js'

let cluster: VirtualCluster
beforeEach(() => {
  cluster = new VirtualCluster()
})
afterEach(() => cluster.stop())

describe('phi$', () => {
  test('emits all live peers every evaluationIntervalMs, starting from the first subscription', async () => {
    const { a } = await cluster.pair()
    const startMs = cluster.nowMs
    const samples = record(a.phi$, (phis) => [cluster.nowMs - startMs, ...phis.keys()])
    cluster.run(1000)
    expect(samples).toEqual([250, 500, 750, 1000].map((ms) => [ms, 'b']))
  })

  test('rises with every sample while a peer is silent, even between evaluations', async () => {
    const { a, b } = await cluster.pair()
    await b.stop()
    const phis = record(a.phi$, (sample) => sample.get('b')!)
    cluster.run(750) // any longer and the peer would be marked as failed
    expect(phis).toHaveLength(3)
    expect([...phis].sort((one, other) => one - other)).toEqual(phis)
    expect(new Set(phis).size).toBe(3)
  })

  test('is shared, emits nothing before start, and completes when the node stops', async () => {
    const a = cluster.make('a')
    const samples = record(a.phi$)
    const others = record(a.phi$)
    cluster.run(1000)
    expect(samples).toEqual([])
    await a.start()
    cluster.run(1000)
    expect(samples).toHaveLength(4)
    expect(samples.map((sample, i) => sample === others[i])).toEqual([true, true, true, true])
    await a.stop()
    cluster.run(1000)
    expect([samples.slice(4), others.slice(4), record(a.phi$)]).toEqual([['end'], ['end'], ['end']])
  })

  test("doesn't affect a simulated run when subscribed to", () => {
    const stepsOf = (isWatched: boolean): string[] => {
      const steps: string[] = []
      const simulated: SimulatedCluster = new SimulatedCluster({
        watch: ({ name }, { kind }) => steps.push(`${simulated.now()} ${name} ${kind}`),
      })
      const [a] = simulated.startMany(['a', 'b'])
      if (isWatched) a.phi$.subscribe()
      simulated.advanceBy(2000)
      simulated.pause('a')
      simulated.advanceBy(3000)
      simulated.resume('a')
      simulated.advanceBy(2000)
      return steps
    }
    expect(stepsOf(true)).toEqual(stepsOf(false))
  })

  test.each([0, 30, 300, 600, 900])("doesn't count a local pause as peer silence (pause offset %p ms) [slow]", (ms) => {
    const simulated = new SimulatedCluster()
    const [a] = simulated.startMany(['a', 'b', 'c'])
    simulated.advanceBy(20_000 + ms)
    const greatest = record(a.phi$, (phis) => Math.max(...phis.values()))
    simulated.pause('a')
    simulated.advanceBy(30_000)
    simulated.resume('a')
    simulated.advanceBy(250)
    expect(greatest.length).toBeGreaterThan(0)
    expect(Math.max(...greatest)).toBeLessThan(5)
  })
})

test('an observer reports no phi or staleness, since it hears few heartbeats', () => {
  const simulated = new SimulatedCluster()
  simulated.startMany(['a', 'b'])
  simulated.advanceBy(3000)
  const observer = simulated.start('observer', { options: { observer: true } })
  const sizes = record(observer.phi$, ({ size }) => size)
  simulated.advanceBy(10_000)
  expect(observer.peers.size).toBe(2)
  expect([new Set(sizes), observer.stats.stalenessMs]).toEqual([new Set([0]), 0])
})
