// These tests start nodes in risky situations, and check that a running application's shared map and jobs are unharmed.
import { createJobs } from 'grapevine-rx/jobs'
import { createSharedMap } from 'grapevine-rx/shared-map'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { NEVER } from 'rxjs'

const startApplications = async (seeds: readonly string[], seed = 1) => {
  const cluster = new SimulatedCluster({ seed })
  const runs: { readonly id: string; readonly node: string }[] = []
  const start = (node: string, isBroken = false) => {
    const gossip = cluster.prepare(node, { seeds })
    if (isBroken) gossip.delayReady('HTTP server', NEVER)
    const jobs = createJobs(gossip)
    jobs.schedule('tick', '* * * * * *', ({ id }) => void runs.push({ id, node }))
    jobs.once('migration', () => void runs.push({ id: 'migration', node })).catch(() => undefined)
    const flags = createSharedMap<{ beta: boolean }>(gossip, 'flags')
    const setDefault = (): unknown => flags.get('beta') ?? flags.set('beta', false)
    flags.ready().then(setDefault, () => undefined)
    cluster.run(node)
    return { gossip, flags }
  }
  cluster.network.setDns('pods', ['a', 'b', 'c'])
  start('a')
  start('b')
  const { flags } = start('c')
  await cluster.advanceByAsync(10_000)
  flags.set('beta', true)
  await cluster.advanceByAsync(1000)
  cluster.network.setDns('pods', ['a', 'b', 'c', 'new'])
  const expectUnharmed = (): void => {
    const ids = runs.map(({ id }) => id)
    expect([flags.get('beta'), ids.includes('migration'), ids]).toEqual([true, true, [...new Set(ids)]])
  }
  return { cluster, runs, start, expectUnharmed }
}

test("a pod that never finishes starting doesn't run or delay any jobs, even when an old pod crashes", async () => {
  const { cluster, runs, start, expectUnharmed } = await startApplications(['pods'])
  const before = runs.length
  const { gossip } = start('new', true)
  await cluster.advanceByAsync(10_000)
  expect(runs.length - before).toBe(10)
  cluster.crash('a')
  await cluster.advanceByAsync(20_000)
  expect([gossip.status, runs.filter(({ node }) => node === 'new')]).toEqual(['starting', []])
  expect(runs.length - before).toBeGreaterThan(20)
  expectUnharmed()
})

test('a pod behind a blocked port stays unready, and neither repeats a job nor resets a flag', async () => {
  const { cluster, start, expectUnharmed } = await startApplications(['pods'])
  cluster.network.partition(['new'])
  const { gossip, flags } = start('new')
  await cluster.advanceByAsync(60_000)
  expect(gossip.status).toBe('joining')
  cluster.network.heal()
  await cluster.advanceByAsync(5000)
  expect([gossip.status, flags.get('beta')]).toEqual(['ready', true])
  expectUnharmed()
})

test.each([1, 2, 3, 4, 5])(
  "restarting the only seed doesn't repeat a job or reset a flag, even if a node joins through it (seed %i)",
  async (seed) => {
    const { cluster, start, expectUnharmed } = await startApplications(['a'], seed)
    cluster.leave('a')
    await cluster.advanceByAsync(5000 + seed * 317)
    start('a')
    start('new')
    await cluster.advanceByAsync(10_000)
    expectUnharmed()
  },
)
