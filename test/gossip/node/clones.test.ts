// Clones (processes restored from the same memory snapshot) share the state of `Math.random` and `randomBytes`.
import { createGossip } from '../../../src/gossip/index.js'
import { RecordLayer } from '../../../src/gossip/network/security/records.js'
import { createMessages } from '../../../src/features/messages/index.js'
import { createSharedMap } from '../../../src/features/shared-map/index.js'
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
