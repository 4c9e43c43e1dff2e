// Runs the gateway recipe in virtual time. A backend's URL is its host's name, and requests are plain functions.
import { memoryStore } from 'grapevine-rx/testing'
import { NEVER } from 'rxjs'
import { SimulatedDeployment } from '../../support/simulated-deployment.js'
import type { Gateway, GatewayRecipe } from './gateway-recipe.js'
import { loadOn, recipe } from './replicas.js'

const code = `${recipe('backend.mts')}\n${recipe('gateway.mts')}`
const backends = ['a', 'b', 'c']
const gateways = ['g1', 'g2']

const start = async () => {
  const store = memoryStore()
  /** Overrides a backend's health check. */
  const checks = new Map<string, () => Promise<object>>()
  /** The backends whose requests fail. */
  const broken = new Set<string>()
  /** The gateway's host for each warning logged. */
  const warnings: string[] = []
  const deployment: SimulatedDeployment<Gateway | undefined> = new SimulatedDeployment(
    ({ host, gossip }) => {
      const globals = { Math: { random: () => cluster.random() }, console: { warn: () => warnings.push(host) } }
      const { advertise, createGateway } = loadOn(cluster.time(host), code, globals) as GatewayRecipe
      if (host.startsWith('g')) return createGateway(gossip, store)
      advertise(gossip, () => checks.get(host)?.() ?? Promise.resolve({ url: host, version: '1', load: 0 }))
      return undefined
    },
    { createsAppFirst: true, link: { latencyMs: 2 }, stepMs: 100 },
  )
  const { cluster } = deployment
  const on = (host: string) => deployment.on(host)!
  const startBackend = (host: string) => deployment.start(host, undefined, { options: { roles: ['backend'] } })
  const report = (url: string, fields: object) =>
    checks.set(url, () => Promise.resolve({ url, version: '1', load: 0, ...fields }))

  /** Sends requests one at a time, and returns the backend that each attempt went to. */
  const send = async (host: string, count = 100, attempts = 1) => {
    const urls: string[] = []
    const request = (url: string) => {
      urls.push(url)
      return broken.has(url) ? Promise.reject(new Error('down')) : Promise.resolve()
    }
    for (let i = 0; i < count; i++) await Promise.allSettled([on(host).call(request, attempts)])
    return urls
  }
  const rotationOf = async (host: string) => [...new Set(await send(host))].sort().join('')
  const rotations = () => Promise.all(gateways.map(rotationOf))
  /** Sends requests until `count` of them have failed on the backend. */
  const fail = async (host: string, backend: string, count: number) => {
    const urls: string[] = []
    broken.add(backend)
    while (countOf(backend, urls) < count && urls.length < 1000) urls.push(...(await send(host, 1)))
    broken.delete(backend)
    expect(countOf(backend, urls)).toBe(count)
  }

  backends.forEach(startBackend)
  for (const host of gateways) deployment.start(host)
  await cluster.advanceByAsync(5000)
  expect(await rotations()).toEqual(['abc', 'abc'])
  return { deployment, cluster, on, startBackend, checks, report, broken, warnings, send, rotationOf, rotations, fail }
}

const countOf = (backend: string, urls: string[]): number => urls.filter((url) => url === backend).length

describe('gateway recipe: the rotation', () => {
  test.each([
    ['rejects', () => Promise.reject(new Error('unhealthy')), 3500],
    ['hangs', () => new Promise<object>(() => undefined), 9500],
  ])('a backend is left out while its health check %s, and returns when it passes', async (_, check, withinMs) => {
    const { cluster, checks, rotations } = await start()
    checks.set('b', check)
    await cluster.advanceByAsync(withinMs)
    expect(await rotations()).toEqual(['ac', 'ac'])
    expect([cluster.gossip('b').isReady, cluster.gossip('g1').owners('key').includes('b:7000')]).toEqual([false, false])
    checks.delete('b')
    await cluster.advanceByAsync(3500)
    expect(await rotations()).toEqual(['ac', 'ac'])
    await cluster.advanceByAsync(4000)
    expect(await rotations()).toEqual(['abc', 'abc'])
    expect([cluster.gossip('b').isReady, cluster.gossip('g1').owners('key').includes('b:7000')]).toEqual([true, true])
  })

  test.each([
    ['two bad results in a row never stand a backend down', 'BBGBBGBB', [true]],
    ['four good results in a row never bring it back', 'BBBGGGGBGGGGB', [true, false]],
    ['five good results in a row do', 'BBBGGGGGBB', [true, false, true]],
  ])('a flapping health check is damped: %s', async (_, results, expected) => {
    const { cluster, checks } = await start()
    const seen: boolean[] = []
    cluster.gossip('b').isReady$.subscribe((isReady) => seen.push(isReady))
    const remaining = Array.from(results)
    checks.set('b', () =>
      remaining.shift() === 'B' ? Promise.reject(new Error('unhealthy')) : Promise.resolve({ url: 'b', load: 0 }),
    )
    await cluster.advanceByAsync(1000 * results.length + 1500)
    expect([remaining, seen]).toEqual([[], expected])
  })

  test("a backend's health checks stop when its node does", async () => {
    const { cluster, checks } = await start()
    const check = jest.fn(() => Promise.resolve({ url: 'b', version: '1', load: 0 }))
    checks.set('b', check)
    await cluster.advanceByAsync(1500)
    expect(check).toHaveBeenCalled()
    await cluster.settle(cluster.gossip('b').stop())
    check.mockClear()
    await cluster.advanceByAsync(5000)
    expect(check).not.toHaveBeenCalled()
  })

  test('starting, draining and crashed backends are left out', async () => {
    const { deployment, cluster, rotations } = await start()
    cluster.prepare('d', { options: { roles: ['backend'] } })
    cluster.gossip('d').delayReady('warm-up', NEVER)
    deployment.create('d')
    cluster.run('d')
    cluster.gossip('a').delayLeave('upload', NEVER)
    cluster.leave('a')
    deployment.crash('b')
    await cluster.advanceByAsync(2000)
    expect(await rotations()).toEqual(['c', 'c'])
  })

  test('a busier backend gets fewer requests, and the least busy one does not get them all', async () => {
    const { cluster, report, send } = await start()
    for (const [backend, load] of Object.entries({ a: 4, b: 9, c: 39 })) report(backend, { load })
    await cluster.advanceByAsync(1500)
    const urls = await send('g1', 1000)
    expect(countOf('a', urls)).toBeGreaterThan(countOf('b', urls))
    expect(countOf('b', urls)).toBeGreaterThan(countOf('c', urls))
    expect(countOf('c', urls)).toBeGreaterThan(0)
  })

  test('a request is only retried if the caller allows it, and never on the same backend', async () => {
    const { on, broken, send } = await start()
    for (const backend of backends) broken.add(backend)
    expect(await send('g1', 1)).toHaveLength(1)
    expect((await send('g1', 1, 5)).sort()).toEqual(backends)
    await expect(on('g1').call(() => Promise.reject(new Error('down')), 5)).rejects.toThrow('down')
  })

  test.each(['are unhealthy', 'have left'])('requests fail without a warning if all backends %s', async (state) => {
    const { deployment, cluster, on, checks, warnings } = await start()
    for (const backend of backends) {
      if (state === 'have left') await deployment.leave(backend)
      else checks.set(backend, () => Promise.reject(new Error('unhealthy')))
    }
    await cluster.advanceByAsync(3500)
    await expect(on('g1').call(() => Promise.resolve())).rejects.toThrow('no backend is available')
    expect([on('g1').isCutOff(), warnings]).toEqual([false, []])
  })
})

describe('gateway recipe: a gateway that is cut off', () => {
  test.each([[['g1']], [gateways]])('%j routes every request, says so, and catches up afterwards', async (side) => {
    const { deployment, cluster, on, startBackend, warnings, send, rotationOf } = await start()
    cluster.network.partition(side)
    for (let step = 0; step < 200; step++) {
      await cluster.advanceByAsync(100)
      expect(await send('g1', 1)).toHaveLength(1)
    }
    expect([await rotationOf('g1'), on('g1').isCutOff(), warnings.toSorted()]).toEqual(['abc', true, side])

    await deployment.leave('c')
    cluster.network.heal()
    startBackend('d')
    await cluster.advanceByAsync(20_000)
    expect([await rotationOf('g1'), on('g1').isCutOff()]).toEqual(['abd', false])
  })

  test('it keeps routing if its own side of the partition is the larger one', async () => {
    const { deployment, cluster, on, rotationOf } = await start()
    for (const host of ['g3', 'g4']) deployment.start(host)
    await cluster.advanceByAsync(5000)
    cluster.network.partition(backends)
    await cluster.advanceByAsync(20_000)
    expect([await rotationOf('g1'), on('g1').isCutOff()]).toEqual(['abc', true])
  })

  test('its table omits backends that were unhealthy or had crashed long before', async () => {
    const { deployment, cluster, on, checks, rotationOf } = await start()
    deployment.crash('a')
    checks.set('b', () => Promise.reject(new Error('unhealthy')))
    await cluster.advanceByAsync(35_000)
    cluster.network.partition(['g1'])
    await cluster.advanceByAsync(20_000)
    expect([await rotationOf('g1'), on('g1').isCutOff()]).toEqual(['c', true])
  })

  test('its table omits backends that were starting or draining', async () => {
    const { deployment, cluster, on, rotationOf } = await start()
    cluster.prepare('d', { options: { roles: ['backend'] } })
    cluster.gossip('d').delayReady('warm-up', NEVER)
    deployment.create('d')
    cluster.run('d')
    cluster.gossip('a').delayLeave('upload', NEVER)
    cluster.leave('a')
    await cluster.advanceByAsync(2000)
    cluster.network.partition(['g1'])
    await cluster.advanceByAsync(20_000)
    expect([await rotationOf('g1'), on('g1').isCutOff()]).toEqual(['bc', true])
  })

  test('it keeps routing if the only backend that gossip still reaches is unhealthy', async () => {
    const { cluster, on, checks, rotationOf } = await start()
    checks.set('b', () => Promise.reject(new Error('unhealthy')))
    await cluster.advanceByAsync(3500)
    cluster.network.partition(['g1', 'b'])
    await cluster.advanceByAsync(20_000)
    expect([await rotationOf('g1'), on('g1').isCutOff()]).toEqual(['ac', true])
  })

  test('it drops its table if the backends turn out to be unhealthy when it reconnects', async () => {
    const { cluster, on, checks, rotationOf } = await start()
    cluster.network.partition(['g1'])
    await cluster.advanceByAsync(20_000)
    for (const backend of backends) checks.set(backend, () => Promise.reject(new Error('unhealthy')))
    cluster.network.heal()
    await cluster.advanceByAsync(20_000)
    expect([await rotationOf('g1'), on('g1').isCutOff()]).toEqual(['', false])
  })

  test('it keeps its table after its node has forgotten every peer', async () => {
    const { deployment, cluster, on, rotationOf } = await start()
    cluster.network.partition(['g1'])
    for (const host of [...backends, 'g2']) deployment.crash(host) // saves simulating them for an hour
    await cluster.advanceByAsync(20_000)
    cluster.advanceBy(3_700_000)
    expect([cluster.gossip('g1').peers.size, await rotationOf('g1'), on('g1').isCutOff()]).toEqual([0, 'abc', true])
  })
})

describe('gateway recipe: the breaker', () => {
  test('opens on every gateway after five errors in a row, but not after four', async () => {
    const { cluster, rotationOf, rotations, fail } = await start()
    for (let round = 0; round < 2; round++) {
      await fail('g1', 'b', 4)
      await cluster.advanceByAsync(500)
      expect(await rotations()).toEqual(['abc', 'abc'])
    }
    await fail('g1', 'b', 5)
    expect(await rotationOf('g1')).toBe('ac')
    await cluster.advanceByAsync(500)
    expect(await rotations()).toEqual(['ac', 'ac'])
  })

  test('stays open for 10 s, even if the gateway that opened it crashes and a new one starts', async () => {
    const { deployment, cluster, rotationOf, fail } = await start()
    await fail('g1', 'b', 5)
    const openedMs = cluster.now()
    await cluster.advanceByAsync(500)
    deployment.crash('g1')
    deployment.start('g3')
    await deployment.ready('g3')
    await cluster.advanceByAsync(openedMs + 9900 - cluster.now())
    expect([await rotationOf('g2'), await rotationOf('g3')]).toEqual(['ac', 'ac'])
    await cluster.advanceByAsync(200)
    expect(await rotationOf('g3')).toBe('abc')
  })

  test('when half-open, one failed trial reopens it everywhere', async () => {
    const { cluster, broken, send, fail } = await start()
    await fail('g1', 'b', 5)
    broken.add('b')
    for (const [first, second] of [gateways, gateways.toReversed()] as [string, string][]) {
      await cluster.advanceByAsync(10_000)
      expect(countOf('b', await send(first))).toBe(1)
      await cluster.advanceByAsync(500)
      expect(countOf('b', await send(second))).toBe(0)
    }
  })

  test('when half-open, other requests avoid the backend until the trial succeeds', async () => {
    const { cluster, on, rotations, fail } = await start()
    await fail('g1', 'b', 5)
    await cluster.advanceByAsync(10_100)
    const trials: (() => void)[] = []
    const request = (url: string) => new Promise<void>((resolve) => (url === 'b' ? trials.push(resolve) : resolve()))
    const calls = Array.from({ length: 100 }, () => on('g2').call(request))
    await cluster.advanceByAsync(500)
    expect([trials.length, await rotations()]).toEqual([1, ['ac', 'ac']])
    trials[0]!()
    await Promise.all(calls)
    await cluster.advanceByAsync(500)
    expect(await rotations()).toEqual(['abc', 'abc'])
  })

  test("a gateway that can't reach any backend doesn't stop the other gateway", async () => {
    const { cluster, broken, send } = await start()
    for (const backend of backends) broken.add(backend)
    await send('g1')
    broken.clear()
    await cluster.advanceByAsync(500)
    const urls = await send('g2')
    expect(urls).toHaveLength(100)
    expect(new Set(urls).size).toBeGreaterThan(1)
  })
})

describe('gateway recipe: the canary', () => {
  const startCanary = async (share: number) => {
    const started = await start()
    started.report('c', { version: '2' })
    started.on('g1').flags.set('canary', { version: '2', share })
    await started.cluster.settle(started.on('g1').flags.replicated())
    await started.cluster.advanceByAsync(1500)
    return started
  }

  test('gets its share of requests, before and after all gateways crash and restart', async () => {
    const { deployment, cluster, send } = await startCanary(0.1)
    const expectShare = async (host: string) => expect(countOf('c', await send(host, 2000)) / 2000).toBeCloseTo(0.1, 1)
    await expectShare('g2')
    for (const host of gateways) deployment.crash(host)
    await cluster.advanceByAsync(5000)
    for (const host of gateways) deployment.start(host)
    for (const host of gateways) {
      await deployment.ready(host)
      await expectShare(host)
    }
  })

  test('with a share of 0, gets requests only if no other backend is available', async () => {
    const { deployment, cluster, rotations } = await startCanary(0)
    expect(await rotations()).toEqual(['ab', 'ab'])
    for (const backend of ['a', 'b']) await deployment.leave(backend)
    await cluster.advanceByAsync(500)
    expect(await rotations()).toEqual(['c', 'c'])
  })
})
