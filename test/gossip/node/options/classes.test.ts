import { clusterFeed, createGossip, type MapFeedOptions, nssocketTransport, ValueError } from 'grapevine-rx'
import { Gossiper } from 'grapevine-rx/gossiper'
import { createJobs } from 'grapevine-rx/jobs'
import { createPresence } from 'grapevine-rx/presence'
import { createSharedMap } from 'grapevine-rx/shared-map'
import { memoryStore, SimulatedCluster } from 'grapevine-rx/testing'
import { firstValueFrom } from 'rxjs'
import { reservePorts } from '../../../support/ports.js'
import { record } from '../../../support/virtual-cluster.js'

const withGetters = <O extends object>(options: O): O => {
  const getters = Object.entries(options).map(([name, value]) => [name, { get: (): unknown => value }] as const)
  return Object.create(Object.create(Object.prototype, Object.fromEntries(getters)) as object) as O
}

const behindProxy = <O extends object>(options: O): O =>
  new Proxy({} as O, { get: (_, name): unknown => Reflect.get(options, name) })

describe.each([
  ['the getters of a class', withGetters],
  ['a proxy that has no keys', behindProxy],
])('with options from %s', (_, wrap) => {
  test('createGossip uses them, including nested ones', () => {
    const gossip = createGossip(wrap({ cluster: 'orders', limits: wrap({ maxKeyBytes: 5 }) }))
    expect(() => gossip.set('too long', 1)).toThrow(ValueError)
  })

  test('createGossip validates them', () => {
    expect(() => createGossip(wrap({ cluster: 'orders', pauseToleranceMs: 1 }))).toThrow('"pauseToleranceMs" must be')
  })

  test('a Gossiper uses them', async () => {
    const gossiper = new Gossiper(wrap({ port: 7820, legacy: true, admit: () => false }))
    expect(String(await new Promise((resolve) => gossiper.start(resolve)))).toContain('option "legacy" lets anybody')
  })

  test('a simulated node and family$ use them', async () => {
    const cluster = new SimulatedCluster({ options: wrap({ zone: 'east' }) })
    const a = cluster.start('a')
    const b = cluster.start('b', { options: wrap({ roles: ['worker'] }) })
    for (const node of [a, b]) node.set('load', 1)
    cluster.advanceBy(2000)
    const loads = await firstValueFrom(a.values$('load', wrap({ role: 'worker', zone: 'east' })))
    expect([...loads.keys()]).toEqual([b.name])
  })

  test("a family's stream doesn't share its filter with other streams", async () => {
    const a = new SimulatedCluster().start('a')
    a.set('lease:report', 1)
    a.family$('lease:*', wrap({ role: 'worker' })).subscribe()
    expect((await firstValueFrom(a.family$('lease:*'))).size).toBe(1)
  })

  test('a shared map uses them', () => {
    const map = createSharedMap(new SimulatedCluster().start('a'), 'flags', wrap({ maxMapBytes: 1024 }))
    expect(() => map.set('banner', 'x'.repeat(2000))).toThrow(ValueError)
  })

  test('the transport uses them', async () => {
    const transport = nssocketTransport(wrap({ lookup: () => Promise.resolve(['127.0.0.9']) }))
    expect(await transport.resolve?.('localhost')).toEqual(['127.0.0.9'])
    await transport.close()
  })
})

test('an option that is a method can use the fields of its class', () => {
  class Options {
    readonly #allowed = ['b:7000']
    admit({ name }: { readonly name: string }): boolean {
      return this.#allowed.includes(name)
    }
  }
  const cluster = new SimulatedCluster()
  const a = cluster.start('a', { options: new Options() })
  const heard = new Set<string>()
  a.diagnostics$.subscribe(({ kind, message }) => kind === 'not-admitted' && heard.add(message.slice(0, 6)))
  cluster.startMany(['b', 'c'])
  cluster.advanceBy(3000)
  expect([a.peers.has('b:7000'), [...heard]]).toEqual([true, ['c:7000']])
})

test('a Gossiper reads its options again when it restarts', async () => {
  const options = { port: await reservePorts(), encryptionKeys: ['plain'] }
  const gossiper = new Gossiper(options)
  await new Promise((resolve) => gossiper.start(resolve))
  options.encryptionKeys = ['not a key']
  await new Promise<void>((resolve) => gossiper.stop(resolve))
  const error = await new Promise((resolve) => gossiper.start(resolve))
  await new Promise<void>((resolve) => gossiper.stop(resolve))
  expect(String(error)).toContain('option "encryptionKeys"')
})

test('createJobs reads a getter once, since each read may open a database', () => {
  const openStore = jest.fn(() => memoryStore())
  class Options {
    get store(): ReturnType<typeof memoryStore> {
      return openStore()
    }
  }
  createJobs(new SimulatedCluster().start('a'), new Options())
  expect(openStore).toHaveBeenCalledTimes(1)
})

test('a Gossiper still reads its options again after stopLegacy', async () => {
  const options = { port: await reservePorts(), legacy: true, encryptionKeys: ['plain'] }
  const gossiper = new Gossiper(options)
  await new Promise((resolve) => gossiper.start(resolve))
  gossiper.stopLegacy()
  options.encryptionKeys = ['not a key']
  await new Promise<void>((resolve) => gossiper.stop(resolve))
  const error = await new Promise((resolve) => gossiper.start(resolve))
  await new Promise<void>((resolve) => gossiper.stop(resolve))
  expect(String(error)).toMatch(/^ConfigError: option "encryptionKeys"/)
})

test('a getter can return a class whose static methods make it a store', () => {
  const store = Object.assign(class StaticStore {}, memoryStore()) // eslint-disable-line @typescript-eslint/no-extraneous-class -- only has static members
  expect(() => createJobs(new SimulatedCluster().start('a'), withGetters({ store }))).not.toThrow()
})

test("a feed sees changes to its map and presence options, such as a user's demotion", () => {
  const cluster = new SimulatedCluster()
  const a = cluster.start('a')
  const from = createPresence(a)
  const presence = { from, url: '/?topic=lobby', allow: () => true, select: 'all' as 'all' | (() => string) }
  const maps: Record<string, MapFeedOptions> = {}
  const feed$ = clusterFeed(a, { presence, maps })
  maps['flags'] = { from: createSharedMap(a, 'flags'), keys: 'all' }
  const messages = record(feed$, (message) => message)
  presence.select = () => 'hidden'
  from.track('lobby', 'ada', 'secret')
  cluster.advanceBy(2000)
  expect(JSON.stringify(messages).match(/flags|hidden|secret/g)).toEqual(expect.arrayContaining(['flags', 'hidden']))
  expect(JSON.stringify(messages)).not.toContain('secret')
})
