// Clones (processes restored from the same memory snapshot) share the state of `Math.random` and `randomBytes`.
import { firstValueFrom } from 'rxjs'
import { createGossip, type Gossip } from '../../../src/gossip/index.js'
import { RecordLayer } from '../../../src/gossip/network/security/records.js'
import { createMessages } from '../../../src/features/messages/index.js'
import { createSharedMap } from '../../../src/features/shared-map/index.js'
import { createRateLimitStore } from '../../../src/features/rate-limit/index.js'
import { Servers } from '../../../src/integrations/socket.io/servers.js'
import { SimulatedCluster } from '../../../src/tools/testing/index.js'

jest.mock('node:crypto', () => ({
  ...jest.requireActual<object>('node:crypto'),
  randomBytes: (count: number) => Buffer.alloc(count, 7),
}))

beforeEach(() => jest.spyOn(Math, 'random').mockReturnValue(0.5))
afterEach(() => jest.restoreAllMocks())

test('processes cloned from one snapshot get different replica and endpoint ids', async () => {
  const cluster = new SimulatedCluster()
  const { scheduler, network } = cluster
  const clock = () => ({ monotonicMs: scheduler.now(), wallMs: cluster.now() })
  const idsOfClone = async (host: string): Promise<unknown[]> => {
    const options = { cluster: 'shop', host, port: 7000 }
    const gossip = createGossip(options, { transport: network.transport(), scheduler, clock })
    gossip.diagnostics$.subscribe()
    createSharedMap(gossip, 'flags')
    createMessages(gossip)
    await cluster.settle(gossip.start().then(() => gossip.ready()))
    return [gossip.namespace('shared-map:flags').get('replica'), gossip.namespace('messages').get('endpoint')]
  }
  const [replica, endpoint] = await idsOfClone('a')
  const [otherReplica, otherEndpoint] = await idsOfClone('b')
  expect(replica).not.toEqual(otherReplica)
  expect(endpoint).not.toEqual(otherEndpoint)
})

test('processes cloned from one snapshot use different connection salts', () => {
  const [one, other] = [1, 2].map(() => new RecordLayer(undefined, 'gossip', true).saltRecord)
  expect(one).not.toEqual(other)
})

describe('if the snapshot was taken after creating the features but before start,', () => {
  /** Creates a node and its application. Until the snapshot, all clones also read the same high-resolution clock. */
  const restore = async <App>(cluster: SimulatedCluster, host: string, createApp: (gossip: Gossip) => App) => {
    const { scheduler, network } = cluster
    const clock = () => ({ monotonicMs: scheduler.now(), wallMs: cluster.now() })
    const now = jest.spyOn(performance, 'now').mockReturnValue(1)
    const options = { cluster: 'shop', host, port: 7000 }
    const gossip = createGossip(options, { transport: network.transport(), scheduler, clock })
    gossip.diagnostics$.subscribe()
    const app = createApp(gossip)
    now.mockRestore()
    await cluster.settle(gossip.start().then(() => gossip.ready()))
    return { gossip, app }
  }

  /** Each function creates a feature, and returns a function that reads its id. */
  const features: Record<string, (gossip: Gossip) => () => unknown> = {
    'random numbers': (gossip) => gossip.namespace('app').random,
    'endpoint ids': (gossip) => {
      createMessages(gossip)
      return () => gossip.namespace('messages').get('endpoint')
    },
    'replica ids': (gossip) => {
      createSharedMap(gossip, 'flags')
      return () => gossip.namespace('shared-map:flags').get('replica')
    },
    'rate limit ids': (gossip) => {
      createRateLimitStore(gossip, 'api')
      return () => gossip.namespace('rate-limit').get('rate-limit.api')
    },
    'Socket.IO event ids': (gossip) => {
      const { positions } = new Servers(gossip, createMessages(gossip), 'socket.io:main', Infinity)
      return () => positions.nextId(false)
    },
  }

  test.each(Object.entries(features))('clones get different %s', async (_, createFeature) => {
    const cluster = new SimulatedCluster()
    const one = await restore(cluster, 'a', createFeature)
    const other = await restore(cluster, 'b', createFeature)
    expect(one.app()).toBeDefined()
    expect(one.app()).not.toEqual(other.app())
  })

  test("a clone that replaces a crashed one gets answers to its requests, and peers never see the snapshot's id", async () => {
    const cluster = new SimulatedCluster()
    const server = cluster.start('server')
    createMessages(server).answer('double', (number: number) => 2 * number)
    const seenIds = new Set<unknown>()
    server.namespace('messages').updates$.subscribe((update) => {
      if (update.key === 'endpoint' && update.kind === 'set') seenIds.add(JSON.stringify(update.value))
    })
    const answers: unknown[] = []
    for (const number of [1, 10]) {
      const now = jest.spyOn(performance, 'now').mockReturnValue(1)
      const messages = createMessages(cluster.prepare('worker'))
      now.mockRestore()
      cluster.run('worker')
      await cluster.advanceByAsync(5000)
      answers.push(await cluster.settle(firstValueFrom(messages.request(server.name, 'double', number))))
      cluster.crash('worker')
      await cluster.advanceByAsync(3000)
    }
    expect([answers, seenIds.size]).toEqual([[2, 20], 2])
  })
})
