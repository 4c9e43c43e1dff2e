// Deploy tests, written as an application's author would write them. scripts/package/jest.mjs runs them against the
// packed tarball.
/* global afterEach, expect, test */
const { Test } = require('@nestjs/testing')
const { GossipService, GossipTestingModule, MessagesService } = require('grapevine-rx/nestjs')
const { SimulatedCluster } = require('grapevine-rx/testing')
const { asyncScheduler, concatMap, delay, NEVER, range } = require('rxjs')

/** Starts two replicas. When `ada` leaves, it hands 20 devices over to `bob`, one at a time. */
const start = async (options = {}, devices$ = range(20)) => {
  const cluster = new SimulatedCluster()
  const problems = []
  const note = (line) => problems.push(String(line))
  const startReplica = async (name, ofReplica) => {
    const imports = [GossipTestingModule.forRoot(cluster, name, { autoAdvance: false, ...ofReplica })]
    const logger = { log: () => undefined, warn: note, error: note }
    return (await Test.createTestingModule({ imports }).setLogger(logger).compile()).init()
  }
  const ada = await startReplica('ada', options)
  const bob = await startReplica('bob')
  const arrived = new Set()
  bob.get(MessagesService).answer('take', (device) => void arrived.add(device))
  const handover$ = devices$.pipe(concatMap((device) => ada.get(MessagesService).request('bob:7000', 'take', device)))
  ada.get(GossipService).delayLeave('the devices', handover$, { isHandover: true })
  await cluster.advanceByAsync(5000)
  const outcome = () => ({ devices: arrived.size, status: ada.get(GossipService).status, problems })
  return { cluster, ada, outcome }
}

const handedOver = { devices: 20, status: 'stopped', problems: [] }

afterEach(() => jest.useRealTimers())

test.each([false, true])(
  'GossipTestingModule with autoAdvance: %p completes its handover on close',
  async (autoAdvance) => {
    const { ada, outcome } = await start({ autoAdvance })
    await ada.close()
    expect(outcome()).toEqual(handedOver)
  },
)

test('GossipTestingModule closes with a cluster wrapper that exposes only the methods in its declared type', async () => {
  const cluster = new SimulatedCluster()
  const methods = ['prepare', 'run', 'autoAdvance', 'settle'].map((name) => [name, cluster[name].bind(cluster)])
  const imports = [GossipTestingModule.forRoot(Object.fromEntries(methods))]
  const replica = await (await Test.createTestingModule({ imports }).compile()).init()
  await replica.close()
  expect(replica.get(GossipService).status).toBe('stopped')
})

test("Jest's fake timers don't affect the handover if cluster.follow() isn't called", async () => {
  jest.useFakeTimers()
  const { ada, outcome } = await start()
  await ada.close()
  expect(outcome()).toEqual(handedOver)
})

test("after cluster.follow(), Jest's fake timers drive the handover, including its RxJS delay", async () => {
  const { cluster, ada, outcome } = await start({}, range(20).pipe(delay(2000)))
  jest.useFakeTimers({ now: cluster.now() })
  cluster.follow(asyncScheduler, Infinity)
  await ada.close()
  await jest.advanceTimersByTimeAsync(5000)
  expect(outcome()).toEqual(handedOver)
  expect(cluster.gossip('bob').peers.get('ada:7000').status).toBe('left')
})

test("hung work doesn't prevent the handover or the shutdown, even with a very long timeout", async () => {
  const { ada, outcome } = await start({ shutdown: { timeoutMs: 600_000 } })
  ada.get(GossipService).delayLeave('an import', NEVER)
  await ada.close()
  expect(outcome()).toEqual({ ...handedOver, problems: [expect.stringMatching(/^leave-timeout: .*an import/)] })
})
