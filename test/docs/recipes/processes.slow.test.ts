// Runs the gateway, capacity and failure recipes together in real processes. Partitions cut gossip, but not HTTP.
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { get, type IncomingMessage } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { cleanUp, closeAll } from '../../gossip/network/transport/sockets.js'
import { until, untilValue } from '../../support/polling.js'
import { reservePorts } from '../../support/ports.js'
import { start } from '../program.js'
import { root } from '../support.js'
import { CuttableNetwork } from './cuttable-network.js'
import type { Settings, State } from './replica-process.js'
import { recipe } from './replicas.js'

afterEach(closeAll)

const capacity = 2
const files = ['backend', 'gateway', 'fetch-order', 'seats', 'failure-handler']
const modules = {
  ...Object.fromEntries(files.map((file) => [`${file}.mts`, recipe(`${file}.mts`)])),
  'recipes.mts': files.map((file) => `export * from './${file}.mjs'`).join('\n'),
}
const program = `
import { run } from ${JSON.stringify(join(root, 'test/docs/recipes/replica-process.ts'))}
import * as recipes from './recipes.mjs'
await run(recipes, JSON.parse(process.argv[2]))`

const open = async (url: string): Promise<IncomingMessage> => {
  const [response] = (await once(get(url, { agent: false }), 'response')) as [IncomingMessage]
  cleanUp(() => response.destroy())
  return response.on('error', () => undefined) // a server that crashes resets its clients
}
const read = async (url: string): Promise<string> => text(await open(url))

const createCluster = async () => {
  const network = new CuttableNetwork()
  const firstPort = await reservePorts()
  const firstPublicPort = await reservePorts()
  const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-recipes-'))
  cleanUp(() => rmSync(folder, { recursive: true }))
  const database = join(folder, 'shop.db')
  let started = 0
  const startReplica = async (name: string, isServer = true) => {
    const index = started++
    const localAddress = `127.0.0.${index + 2}`
    const port = firstPort + index
    const publicPort = firstPublicPort + index
    const seeds = [`127.0.0.1:${firstPublicPort}`]
    const advertise = `127.0.0.1:${publicPort}`
    const settings: Settings = { name, isServer, capacity, database, localAddress, port, advertise, seeds }
    const closePort = await network.expose(localAddress, publicPort, port)
    const process = start(program, [JSON.stringify(settings)], {}, modules)
    cleanUp(() => process.end('SIGKILL'))
    process.child.on('exit', closePort)
    const url = /serving (\S+) now/.exec(await process.prints(/serving \S+ now/))![1]!
    return { name, localAddress, process, url, state: async () => JSON.parse(await read(`${url}/state`)) as State }
  }
  return { network, startReplica }
}

type Replica = Awaited<ReturnType<Awaited<ReturnType<typeof createCluster>>['startReplica']>>

const namesOf = (replicas: Replica[]): string[] => replicas.map(({ name }) => name).sort()
const statesOf = (replicas: Replica[]): Promise<State[]> => Promise.all(replicas.map(({ state }) => state()))
const handledBy = async (replicas: Replica[]): Promise<string[]> =>
  (await statesOf(replicas)).flatMap(({ handled }) => handled).sort()

const untilAll = (replicas: Replica[], holds: (state: State) => boolean) =>
  untilValue(
    () => statesOf(replicas),
    (states) => states.every(holds),
    { timeoutMs: 90_000, intervalMs: 200 },
  )
const untilRanked = (replicas: Replica[], servers: Replica[]) =>
  untilAll(replicas, ({ ranking }) => String(ranking.toSorted()) === String(servers.map(({ url }) => url).sort()))

/** Waits until all the `replicas` have declared the `lost` ones failed, and each failure has been handled. */
const untilHandled = async (replicas: Replica[], lost: Replica[], before: string[] = []) => {
  await untilAll(replicas, ({ failed }) => lost.every(({ name }) => failed.includes(name)))
  const handled = () => handledBy(replicas)
  return untilValue(handled, ({ length }) => length >= before.length + lost.length)
}

/** Sends bursts of clients until `servers` are full, checks that nobody else got in, and disconnects the clients. */
const expectSeats = async (asked: Replica, servers: Replica[]) => {
  const seated: { url: string; response: IncomingMessage }[] = []
  const connect = async (ranking: string[]) => {
    for (const url of ranking) {
      const response = await open(`${url}/seat`)
      if (response.statusCode === 200) return void seated.push({ url, response })
      response.destroy()
    }
  }
  await until(async () => {
    const { ranking } = await asked.state()
    await Promise.all(Array.from({ length: 10 }, () => connect(ranking)))
    return seated.length >= servers.length * capacity
  })
  const expected = servers.flatMap(({ url }) => Array<string>(capacity).fill(url))
  expect(seated.map(({ url }) => url).sort()).toEqual(expected.sort())
  for (const { response } of seated) response.destroy()
  await untilAll(servers, ({ clients }) => clients === 0)
}

/** Sends requests through a gateway until `work` is done and all `servers` have answered. Returns the distinct replies. */
const repliesDuring = async (gateway: Replica, servers: Replica[], work?: Promise<unknown>) => {
  const replies = new Set<string>()
  let isDone = false
  const hasAll = async () => {
    replies.add(await read(`${gateway.url}/gateway`))
    return isDone && servers.every(({ name }) => replies.has(name))
  }
  const finish = async () => {
    await work
    isDone = true
  }
  await Promise.all([until(hasAll, { intervalMs: 50 }), finish()])
  return [...replies].sort()
}

test('the gateway, capacity and failure recipes work through a deploy, a partition and a crash [needs 127.0.0.2]', async () => {
  const { network, startReplica } = await createCluster()
  const [gateway, ...old] = await Promise.all([startReplica('gateway', false), startReplica('a'), startReplica('b')])
  await untilRanked([gateway], old)
  expect(await repliesDuring(gateway, old)).toEqual(['a', 'b'])
  await expectSeats(gateway, old)

  // A deploy replaces both servers and adds two, without a failed request or a reported failure.
  const servers: Replica[] = []
  const deploy = async () => {
    for (const replica of old) {
      await until(async () => (await open(`${replica.url}/seat`)).statusCode === 200)
      servers.push(...(await Promise.all([1, 2].map((n) => startReplica(`${replica.name}${n}`)))))
      await untilAll([gateway], ({ ranking }) => servers.every(({ url }) => ranking.includes(url)))
      expect(await replica.process.end('SIGTERM')).toEqual({ exitCode: 0 })
      expect(replica.process.output).not.toMatch(/^handled /m)
    }
    await untilRanked([gateway, ...servers], servers)
  }
  const replies = await repliesDuring(gateway, servers, deploy())
  expect(replies.filter((reply) => !namesOf(old).includes(reply))).toEqual(namesOf(servers))
  const [a1, a2, b1, b2] = servers as [Replica, Replica, Replica, Replica]
  const all = [gateway, ...servers]
  const majority = [a1, a2, b1]
  await expectSeats(gateway, servers)
  expect(await handledBy(all)).toEqual([])

  // A failing health check takes a server out of both the gateway's rotation and the ranking.
  await read(`${b2.url}/toggle-health`)
  await untilRanked(all, majority)
  expect(await repliesDuring(gateway, majority)).toEqual(namesOf(majority))
  expect((await open(`${b2.url}/seat`)).statusCode).toBe(503)
  await read(`${b2.url}/toggle-health`)
  await untilRanked(all, servers)

  // The gateway and one server are each cut off from everyone.
  network.isolate([gateway.localAddress, b2.localAddress])
  const detected = Promise.all([
    untilHandled(majority, [gateway, b2]),
    untilAll([gateway], ({ isCutOff }) => isCutOff),
    untilRanked([b2], [b2]),
  ])
  expect(await repliesDuring(gateway, servers, detected)).toEqual(namesOf(servers))
  expect(await repliesDuring(gateway, servers)).toEqual(namesOf(servers))
  expect((await open(`${b2.url}/seat`)).statusCode).toBe(503)
  await expectSeats(a1, majority)
  expect([await handledBy(majority), await handledBy([gateway, b2])]).toEqual([['b2', 'gateway'], []])

  network.heal()
  await untilAll(all, ({ failed, isCutOff }) => failed.length === 0 && !isCutOff)
  await untilRanked(all, servers)
  await expectSeats(gateway, servers)

  // A server crashes.
  const survivors = [a2, b1, b2]
  const before = await handledBy([gateway, ...survivors])
  const crashed = a1.process.end('SIGKILL').then(() => untilHandled([gateway, ...survivors], [a1], before))
  expect((await repliesDuring(gateway, survivors, crashed)).filter((name) => name !== 'a1')).toEqual(namesOf(survivors))
  await expectSeats(gateway, survivors)
  expect(await handledBy([gateway, ...survivors])).toEqual([...before, 'a1'].sort())
}, 400_000)
