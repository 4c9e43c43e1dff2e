import { type Gossip, ofKey } from 'grapevine-rx'
import { filter, NEVER, type Subscription } from 'rxjs'
import { pause, recipe, startReplicas } from './replicas.js'

interface Recipe {
  readonly holdHealth: (gossip: Gossip) => Subscription
}

const start = async (code = recipe('health.mts')) => {
  /** The peer's name for each lease expiry that any replica saw. */
  const alarms: string[] = []
  const replicas = await startReplicas(code, ({ holdHealth }: Recipe, gossip) => {
    gossip.updates$
      .pipe(
        ofKey('health'),
        filter(({ kind }) => kind === 'expired'),
      )
      .subscribe(({ peer }) => alarms.push(peer))
    return holdHealth(gossip)
  })
  return { replicas, cluster: replicas.cluster, alarms }
}

test("health recipe: a deploy doesn't raise an alarm, even if a process comes back under the same name", async () => {
  const { replicas, cluster, alarms } = await start()
  await replicas.leave('b')
  replicas.start('b')
  await cluster.advanceByAsync(5000)
  await replicas.deploy('new')
  await cluster.advanceByAsync(15_000)
  expect(alarms).toEqual([])
  expect((await cluster.settle(cluster.gossip(cluster.names[0]!).values$('health'))).size).toBe(3)
})

test('health recipe: without the code that deletes the lease, a deploy raises an alarm for every replica', async () => {
  const { replicas, cluster, alarms } = await start(recipe('health.mts').replace(/endWith\(.*/, ''))
  await replicas.deploy('new')
  await cluster.advanceByAsync(15_000)
  expect(new Set(alarms)).toEqual(new Set(['a:7000', 'b:7000', 'c:7000']))
})

test('health recipe: when a replica crashes, its renewal timer stops and both peers raise an alarm within 10 s', async () => {
  const { replicas, cluster, alarms } = await start()
  const renewals = replicas.on('a')
  replicas.crash('a')
  await cluster.advanceByAsync(10_000)
  expect([alarms, renewals.closed]).toEqual([['a:7000', 'a:7000'], true])
})

test("health recipe: if a replica crashes while draining, it's marked as failed but no alarm is raised", async () => {
  const { replicas, cluster, alarms } = await start()
  cluster.gossip('a').delayLeave('upload', NEVER)
  cluster.leave('a')
  await cluster.advanceByAsync(1000)
  replicas.crash('a')
  await cluster.advanceByAsync(15_000)
  expect([alarms, cluster.gossip('b').peers.get('a:7000')?.status]).toEqual([[], 'failed'])
})

test("health recipe: a 7 s pause doesn't raise an alarm", async () => {
  const { replicas, cluster, alarms } = await start()
  await pause(replicas, 'a', 7000)
  await cluster.advanceByAsync(15_000)
  expect(alarms).toEqual([])
})
