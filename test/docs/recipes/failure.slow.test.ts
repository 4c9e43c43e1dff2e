// Runs the failure recipe in virtual time. A node's name is its host's name.
import { SimulatedDeployment } from '../../support/simulated-deployment.js'
import type { FailureRecipe } from './failure-recipe.js'
import { loadOn, mutate, recipe } from './replicas.js'

const code = recipe('failure-handler.mts')
const hosts = ['a', 'b', 'c', 'd', 'e']

/** @param together The hosts that share the machine named `shared`. */
const start = async (seed: number, { source = code, together = [] as readonly string[] } = {}) => {
  const calls: { peer: string; by: string }[] = []
  const deployment: SimulatedDeployment<unknown> = new SimulatedDeployment(
    ({ host, gossip }) => {
      const { createFailureHandler } = loadOn(cluster.time(host), source) as FailureRecipe
      return createFailureHandler(gossip, ({ peer }) => calls.push({ peer, by: host }))
    },
    { seed, createsAppFirst: true, link: { latencyMs: 2 } },
  )
  const { cluster } = deployment
  const startNode = (name: string) =>
    deployment.start(name, undefined, { options: { name }, machine: together.includes(name) ? 'shared' : name })
  hosts.forEach(startNode)
  await cluster.advanceByAsync(8000)
  /** Returns the nodes that would own a peer's name once it has failed, in failover order. */
  const heirsOf = (peer: string) =>
    cluster
      .gossip(peer)
      .owners(peer)
      .filter((name) => name !== peer)
  const handled = () => calls.map(({ peer }) => peer).sort()
  return { deployment, cluster, startNode, calls, handled, heirsOf }
}

/** Switches off a machine that runs `a` and the node that would own its name. */
const loseMachine = async (seed: number, source: string) => {
  const together = ['a', (await start(seed)).heirsOf('a')[0]!]
  const { deployment, cluster, handled } = await start(seed, { source, together })
  deployment.switchOff('shared')
  await cluster.advanceByAsync(40_000)
  return { lost: together, handled: handled() }
}

describe.each([1, 2, 3])('failure recipe with seed %i', (seed) => {
  test('a crash is handled once, by the owner, even if the owner leaves 15 s later', async () => {
    const { deployment, cluster, calls, heirsOf } = await start(seed)
    const [owner] = heirsOf('a') as [string]
    deployment.crash('a')
    await deployment.until(() => cluster.names.every((name) => !cluster.gossip(name).peers.get('a')?.isReady))
    await cluster.advanceByAsync(15_000)
    await deployment.leave(owner)
    await cluster.advanceByAsync(20_000)
    expect(calls).toEqual([{ peer: 'a', by: owner }])
  })

  test('a deploy is not handled as a failure', async () => {
    const { deployment, cluster, calls } = await start(seed)
    await deployment.deploy('new')
    await cluster.advanceByAsync(20_000)
    expect(calls).toEqual([])
  })

  test("both nodes of a lost machine are handled once, although one owns the other's name", async () => {
    const { lost, handled } = await loseMachine(seed, code)
    expect(handled).toEqual(lost)
  })

  test.each([[['a']], [['a', 'b']]])('when %j is cut off, only the larger side handles failures', async (side) => {
    const { cluster, calls, handled } = await start(seed)
    cluster.network.partition(side)
    await cluster.advanceByAsync(18_000)
    expect(cluster.gossip('a').peers.get('e')?.status).toBe('failed')
    expect([handled(), calls.filter(({ by }) => side.includes(by))]).toEqual([side, []])
  })
})

describe('failure recipe: each part is needed', () => {
  test('filtering failures$ by owner misses a node of a lost machine', async () => {
    const naive = mutate(code, 'mergeMap(whenOurs$)', 'filter(({ peer }) => gossip.owner(peer) === gossip.name)')
    // Whether it misses one depends on the order in which the two are declared failed, so try many histories.
    let missed = 0
    for (let seed = 1; seed <= 40 && missed === 0; seed++) {
      const { lost, handled } = await loseMachine(seed, naive)
      missed = lost.filter((peer) => !handled.includes(peer)).length
      if (missed > 0) expect((await loseMachine(seed, code)).handled).toEqual(lost)
    }
    expect(missed).toBeGreaterThan(0)
  })

  test('without the contact check, a node that is cut off handles every healthy peer', async () => {
    const { cluster, calls } = await start(1, { source: mutate(code, ' && isInContact', '') })
    cluster.network.partition(['a'])
    await cluster.advanceByAsync(30_000)
    expect(calls.filter(({ by }) => by === 'a')).toHaveLength(4)
  })

  test.each([
    ['is not handled again', code, 1],
    ['is handled again if recoveries are ignored', mutate(code, ', recovered$(failure.peer)', ''), 2],
  ])('a peer that has recovered %s when the owner leaves', async (_, source, count) => {
    const { deployment, cluster, handled, heirsOf } = await start(1, { source })
    const [owner] = heirsOf('a') as [string]
    cluster.gossip('a').standDown('maintenance') // so that it doesn't own its own name afterward
    cluster.pause('a')
    const statuses = () => new Set(hosts.slice(1).map((name) => cluster.gossip(name).peers.get('a')?.status))
    await deployment.until(() => !statuses().has('alive'))
    cluster.resume('a')
    await deployment.until(() => !statuses().has('failed'))
    await deployment.leave(owner)
    await cluster.advanceByAsync(20_000)
    expect(handled()).toEqual(Array(count).fill('a'))
  })
})

describe('failure recipe: the limits that the guide lists', () => {
  test('a failure is handled twice if its owner leaves within 15 s', async () => {
    const { deployment, cluster, calls, heirsOf } = await start(1)
    const heirs = heirsOf('a').slice(0, 2)
    deployment.crash('a')
    await cluster.advanceByAsync(5000)
    await deployment.leave(heirs[0]!)
    await cluster.advanceByAsync(20_000)
    expect(calls.map(({ by }) => by)).toEqual(heirs)
  })

  test('a failure is missed if its owner has only just started', async () => {
    const { deployment, cluster, startNode, calls, heirsOf } = await start(1)
    const [owner] = heirsOf('a') as [string]
    await deployment.leave(owner)
    const others = cluster.names.filter((name) => name !== 'a')
    // With nobody else ready, the name has no owner until the new process is.
    const standDowns = others.map((name) => cluster.gossip(name).standDown('maintenance'))
    deployment.crash('a')
    await deployment.until(() => others.every((name) => cluster.gossip(name).peers.get('a')?.status === 'failed'))
    startNode(owner)
    await deployment.until(() => others.every((name) => cluster.gossip(name).owner('a') === owner))
    for (const standDown of standDowns) standDown.unsubscribe()
    await cluster.advanceByAsync(20_000)
    expect(calls).toEqual([])
  })

  test('failures are missed if most of the cluster is lost', async () => {
    const { deployment, cluster, calls } = await start(1, { together: ['a', 'b', 'c'] })
    deployment.switchOff('shared')
    await cluster.advanceByAsync(40_000)
    expect([cluster.gossip('d').peers.get('a')?.status, calls]).toEqual(['failed', []])
  })
})
