// The shop of the guide, as real processes on a real PostgreSQL.
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer, type ServerResponse } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { build } from 'esbuild'
import { execa } from 'execa'
import { filter, firstValueFrom, ReplaySubject, timeout } from 'rxjs'
import { cleanUp, closeAll } from '../../gossip/network/transport/sockets.js'
import { reservePorts } from '../../support/ports.js'
import { usePostgres } from '../../support/postgres.js'
import { killProcesses, type RunningProcess, startNode, startProcess } from '../../support/processes.js'
import { blockWith, root } from '../support.js'

const page = 'docs/guides/payments.md'
const { connectionString, admin } = usePostgres()
const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-shop-'))
let providerPort: number
let firstHttpPort: number

/** A bundle starts much faster than the sources, and the deploys start 33 processes. */
const bundle = (file: string, contents: string) =>
  build({
    stdin: { contents, loader: 'ts', resolveDir: root },
    outfile: join(folder, file),
    bundle: true,
    platform: 'node',
    format: 'esm',
    banner: { js: "const require = process.getBuiltinModule('module').createRequire(import.meta.url)" },
  })

beforeAll(async () => {
  const gossipPort = await reservePorts()
  providerPort = gossipPort + 10
  firstHttpPort = await reservePorts()
  const shop = [1, 2, 3].map((part) => blockWith(page, `// shop.mts, part ${part}`)).join('')
  await bundle('shop.mjs', shop.replaceAll('7820-7829', `${gossipPort}-${gossipPort + 9}`))
  await bundle('provider.mjs', blockWith(page, '// provider.mts').replace('4000', `${providerPort}`))
}, 120_000)

afterEach(async () => {
  await killProcesses()
  await closeAll()
  await admin.query('DROP SCHEMA IF EXISTS grapevine CASCADE')
})

afterAll(() => rmSync(folder, { recursive: true }))

interface Shop {
  readonly name: string
  readonly url: string
  readonly process: RunningProcess
}

const startShop = async (name: string, port: number, providerPath = ''): Promise<Shop> => {
  const env = { DATABASE_URL: connectionString, PROVIDER_URL: `http://127.0.0.1:${providerPort}${providerPath}` }
  const process = startNode([join(folder, 'shop.mjs'), name, `${port}`], { env })
  await process.prints(`${name} is ready\n`)
  return { name, url: `http://127.0.0.1:${port}`, process }
}

const post = async ({ url }: Shop, path: string, key: string, body: object = {}) => {
  const headers = { 'Content-Type': 'application/json', 'Idempotency-Key': key, Connection: 'close' }
  const response = await fetch(url + path, { method: 'POST', headers, body: JSON.stringify(body) })
  return { status: response.status, ...((await response.json()) as object) }
}

const watch = ({ url }: Shop, user: string) => startProcess('curl', ['--silent', '--no-buffer', `${url}/${user}/live`])

/** Runs the calls of curl in the block that contains this text, and resolves to their output. */
const curl = async (text: string): Promise<string> => {
  const calls = blockWith(page, text)
    .match(/^curl .*/gm)!
    .join('\n')
  const script = calls.replace(/:(300\d)/g, (_, port) => `:${firstHttpPort + Number(port) - 3001}`)
  return (await execa('sh', ['-ec', script])).stdout
}

test('the shop charges each order once through a retry, a declined card, a refund and a crash', async () => {
  const provider = startNode([join(folder, 'provider.mjs')])
  await provider.prints('is ready')
  const ada = await startShop('ada', firstHttpPort)
  const bob = await startShop('bob', firstHttpPort + 1)
  const liveView = watch(bob, 'ana')
  await liveView.prints('data: []\n\n')

  expect(await curl('Key: a')).toBe('{"id":"ana/1"}'.repeat(2))
  await liveView.prints('"ana/1","status":"paid"')
  await curl('Key: b')
  await liveView.prints('"ana/2","status":"declined"')
  expect([await curl('Key: c'), await curl('Key: c')]).toEqual(['{"id":"ana/1"}', '{"id":"ana/1"}'])
  const list = blockWith(page, '"status":"refunded"').trim()
  await liveView.prints(`data: ${list}\n\n`)
  expect(await curl('/ana/orders\n')).toBe(list)

  const tooSmall = { card: 'valid', cents: 1 }
  expect(await post(ada, '/ana/orders/1', 'a', tooSmall)).toEqual({ status: 400, code: 'KEY_REUSED' })
  expect(await post(ada, '/ana/orders/1', 'x', tooSmall)).toEqual({ status: 409, code: 'ALREADY_PLACED' })
  expect(await post(ada, '/ana/orders/2/refund', 'x')).toEqual({ status: 409, code: 'NOT_PAID' })
  expect(await post(ada, '/ben/orders/1', 'x')).toEqual({ status: 400, code: 'INVALID_INPUT' })
  await post(ada, '/ben/orders/1', 'x', tooSmall)
  await Promise.any([ada, bob].map(({ process }) => process.prints(/dead letter.*the amount is too small/)))

  await curl('Key: d')
  await provider.prints('/charges ana/3')
  await Promise.all([ada, bob].map(({ process }) => process.end('SIGKILL')))
  const restarted = await startShop('ada', firstHttpPort)
  await watch(restarted, 'ana').prints('"ana/3","status":"paid"')
  expect(await restarted.process.end('SIGINT')).toEqual({ exitCode: 0 })
  expect(provider.output).toBe(blockWith(page, 'ana/3: duplicate'))
}, 180_000)

/** A provider that ignores idempotency keys. It needs 2 s for a charge, and the path of each call names its shop. */
const startCountingProvider = async () => {
  const chargedOrders: string[] = []
  const calls = new ReplaySubject<{ readonly url: string | undefined; readonly response: ServerResponse }>(Infinity)
  const server = createServer((request, response) => {
    void json(request).then((body) => {
      chargedOrders.push((body as { order: string }).order)
      calls.next({ url: request.url, response })
      setTimeout(() => response.end('{"isDeclined":false}'), 2000)
    })
  }).listen(providerPort, '127.0.0.1')
  cleanUp(() => server.close())
  await once(server, 'listening')
  const untilCharging = ({ name }: Shop) =>
    firstValueFrom(
      calls.pipe(
        filter(({ url, response }) => url === `/${name}/charges` && !response.writableEnded),
        timeout(60_000),
      ),
    )
  return { chargedOrders, untilCharging }
}

test('1,000 orders with a payment of 2 s go through ten rolling deploys with exactly 1,000 calls', async () => {
  const provider = await startCountingProvider()
  const users = Array.from({ length: 10 }, (_, i) => `user${i}`)
  const placed: string[] = []
  const placeOrder = async (shop: Shop) => {
    const number = placed.length
    const user = users[number % users.length]!
    const id = `${user}/${number}`
    placed.push(id)
    expect(await post(shop, `/${user}/orders/${number}`, id, { card: 'valid', cents: 500 })).toEqual({
      status: 202,
      id,
    })
  }
  const placeOrders = (count: number, shops: readonly Shop[]) =>
    Promise.all(Array.from({ length: count }, (_, i) => placeOrder(shops[i % shops.length]!)))
  const startReplica = (release: number, replica: number) => {
    const name = `shop-${release}-${replica}`
    return startShop(name, firstHttpPort + 3 * (release % 2) + replica, `/${name}`)
  }

  const replicas = [0, 1, 2]
  const shops: Shop[] = []
  for (const replica of replicas) shops.push(await startReplica(0, replica))
  await placeOrders(10, shops)
  for (let release = 1; release <= 10; release++) {
    const oldShops = [...shops]
    // As in Kubernetes, the next replica starts while the previous one is still draining.
    for (const [replica, old] of oldShops.entries()) {
      shops[replica] = await startReplica(release, replica)
      const endDuringCharge = provider.untilCharging(old).then(() => old.process.kill('SIGINT'))
      await Promise.all([placeOrders(33, shops), endDuringCharge])
    }
    for (const { process } of oldShops) expect(await process.exited).toEqual({ exitCode: 0 })
  }
  for (const user of users)
    await watch(shops[0]!, user).prints(/data: \[(\{"id":"[^"]+","status":"paid","cents":500\},?){100}\]/)
  await Promise.all(shops.map(({ process }) => process.end('SIGINT')))

  expect(provider.chargedOrders.sort()).toEqual(placed.sort())
  expect(provider.chargedOrders).toHaveLength(1000)
  // An event that is still in an outbox would cause another call after the next start.
  expect((await admin.query('SELECT id FROM grapevine.rows WHERE event_kind IS NOT NULL')).rows).toEqual([])
}, 600_000)
