// Runs the capacity recipe in virtual time. A server's URL is its host's name, and clients call `admit` directly.
import { NEVER } from 'rxjs'
import { SimulatedDeployment } from '../../support/simulated-deployment.js'
import { loadOn, mutate, recipe } from './replicas.js'
import type { SeatsRecipe } from './seats-recipe.js'

const capacity = 4
const hosts = ['a', 'b', 'c', 'd', 'e']

const start = async (seed: number, code = recipe('seats.mts')) => {
  const deployment: SimulatedDeployment<ReturnType<SeatsRecipe['createSeats']> & { rank(): string[] }> =
    new SimulatedDeployment(
      ({ host, gossip }) => {
        const { createSeats, rankServers } = loadOn(cluster.time(host), code) as SeatsRecipe
        return { ...createSeats(gossip, host, capacity), rank: () => rankServers(gossip) }
      },
      { seed, createsAppFirst: true, link: { latencyMs: 2 } },
    )
  const { cluster } = deployment
  const clients = new Set<{ host: string }>()
  const countOn = (host: string) => [...clients].filter((client) => client.host === host).length
  /** Connects a client to the first server that admits it, in the order that `asked` ranks them. */
  const connect = (asked: string) => {
    const running = deployment
      .on(asked)
      .rank()
      .filter((host) => cluster.names.includes(host))
    const client = running.map((host) => ({ host })).find((one) => deployment.on(one.host).admit(one))
    if (client) clients.add(client)
    return client?.host
  }
  const disconnect = (client: { host: string }) => {
    clients.delete(client)
    deployment.on(client.host).release(client)
  }
  /** Returns whether a server would admit a client, without taking a seat. */
  const admits = (host: string) => {
    const client = {}
    const isAdmitted = deployment.on(host).admit(client)
    deployment.on(host).release(client)
    return isAdmitted
  }

  for (const host of hosts) deployment.start(host)
  await cluster.advanceByAsync(8000)
  return { deployment, cluster, clients, countOn, connect, disconnect, admits }
}

describe.each([1, 2, 3])('capacity recipe with seed %i', (seed) => {
  test('a burst that outruns gossip fills every seat, and overfills no server', async () => {
    const { connect, countOn } = await start(seed)
    for (let i = 0; i < 100; i++) connect(hosts[i % hosts.length]!)
    expect(hosts.map(countOn)).toEqual(hosts.map(() => capacity))
  })

  test('clients go to the emptiest server, including one whose clients have disconnected', async () => {
    const { cluster, clients, connect, disconnect, countOn } = await start(seed)
    for (let i = 0; i < 10; i++) {
      connect('a')
      await cluster.advanceByAsync(2000)
    }
    expect(hosts.map(countOn)).toEqual([2, 2, 2, 2, 2])
    for (const client of clients) if (client.host === 'd') disconnect(client)
    await cluster.advanceByAsync(2000)
    expect(connect('a')).toBe('d')
  })

  test('servers that are starting, draining or standing down are not ranked, and admit nobody', async () => {
    const { deployment, cluster, admits } = await start(seed)
    cluster.prepare('f').delayReady('warm-up', NEVER)
    deployment.create('f')
    cluster.run('f')
    cluster.gossip('b').delayLeave('upload', NEVER)
    cluster.leave('b')
    cluster.gossip('c').standDown('maintenance')
    await cluster.advanceByAsync(3000)
    expect(deployment.on('a').rank().sort()).toEqual(['a', 'd', 'e'])
    expect([...hosts, 'f'].filter(admits)).toEqual(['a', 'd', 'e'])
  })

  test.each([[['a']], [['a', 'b']]])('%j stops admitting within 2 s of a cut, until it heals', async (side) => {
    const { cluster, admits } = await start(seed)
    cluster.network.partition(side)
    await cluster.advanceByAsync(2000)
    for (let step = 0; step < 100; step++) {
      expect(hosts.filter((host) => !admits(host))).toEqual(side)
      await cluster.advanceByAsync(200)
    }
    cluster.network.heal()
    await cluster.advanceByAsync(10_000)
    expect(hosts.filter(admits)).toEqual(hosts)
  })

  test('no server overfills through a deploy, a crash and a partition, and every seat is usable afterward', async () => {
    const { deployment, cluster, clients, connect, disconnect, countOn } = await start(seed)
    let highest = 0
    const churn = async (durationMs: number) => {
      for (let ms = 0; ms < durationMs; ms += 250) {
        for (const client of clients) if (cluster.random() < 0.1) disconnect(client) // even if its server has stopped
        for (const host of cluster.names) connect(host)
        highest = Math.max(highest, ...cluster.names.map(countOn))
        await cluster.advanceByAsync(250)
      }
    }
    await deployment.deploy('new', undefined, () => churn(1000))
    deployment.crash('new0')
    await churn(5000)
    cluster.network.partition(['new1'])
    await churn(15_000)
    cluster.network.heal()
    await churn(10_000)
    for (let i = 0; i < 20; i++) connect('new1')
    expect([highest, cluster.names.map(countOn)]).toEqual([capacity, Array(4).fill(capacity)])
  })
})

test('capacity recipe: without the contact check, a server that is cut off keeps admitting', async () => {
  const { cluster, admits } = await start(1, mutate(recipe('seats.mts'), ' || !contact.isInContact', ''))
  cluster.network.partition(['a'])
  await cluster.advanceByAsync(20_000)
  expect(admits('a')).toBe(true)
})
