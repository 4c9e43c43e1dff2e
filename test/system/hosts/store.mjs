// This program is part of `.ci/run hosts`. To run it alone: npx tsx test/system/hosts/store.mjs
// Three processes on separate hosts keep their jobs, maps and seeds in one PostgreSQL database. While under load, they
// go through a deploy and a database failover, and are then all killed. No address is ever reused.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { buildSync } from 'esbuild'
import { within } from '../../support/polling.js'
import { PostgresServer } from '../../support/postgres-server.js'
import { killProcesses, startProcess } from '../../support/processes.js'
import { checkRequirements, Network } from './network.mjs'
import { request, ShopClients } from './shop-clients.mjs'

/** The interval of the `report` job in shop.ts. */
const jobIntervalMs = 10_000
/** This timeout only catches hangs. The time bounds are checked by the simulations. */
const stepTimeoutMs = 120_000

// Bundle once, so that the nine processes don't each have to compile the TypeScript sources.
const bundle = 'node_modules/.cache/hosts/shop.mjs'
buildSync({
  entryPoints: ['test/system/hosts/shop.ts'],
  outfile: bundle,
  bundle: true,
  packages: 'external',
  platform: 'node',
  format: 'esm',
  target: 'node26',
})

checkRequirements()
const network = new Network('store', 10)
process.on('exit', () => network.remove())
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1))

const [databaseHost, ...unusedHosts] = network.hosts
const database = new PostgresServer({ host: databaseHost.ip, port: 5432, namespace: databaseHost.space })
const settings = { DATABASE_URL: database.connectionString, GOSSIP_KEY: randomBytes(32).toString('base64') }
const clients = new ShopClients()
const allShops = []

const until = async (description, holds) => {
  assert.ok(await within(stepTimeoutMs, holds), `timed out before ${description}`)
  console.log(`${process.uptime().toFixed(1).padStart(6)} s  ${description}`)
}

/** Starts a shop on an unused host. It serves HTTP on a Unix socket, because the test runs outside its network. */
const startShop = () => {
  const { name, space } = unusedHosts.shift()
  const socketPath = join(database.folder, `${name}.sock`)
  const command = ['netns', 'exec', space, process.execPath, '--require', './test/support/patch-nssocket.cjs', bundle]
  allShops.push({ name, socketPath, process: startProcess('ip', command, { env: { ...settings, PORT: socketPath } }) })
  return allShops.at(-1)
}

const untilOneCluster = (shops) =>
  until(`${shops.map(({ name }) => name).join(', ')} are ready in one cluster`, async () => {
    const replies = await Promise.all(shops.map((shop) => request(shop, '/health')))
    return replies.every(({ value }) => value?.status === 'ready' && value.members === shops.length)
  })

const untilMoreWrites = () => {
  const orders = clients.orders.length
  const flags = clients.flags.size
  return until('writes succeed', () => clients.orders.length > orders + 30 && clients.flags.size > flags + 30)
}

const printed = (pattern) => allShops.flatMap((shop) => [...shop.process.output.matchAll(pattern)])

/** Returns the job's scheduled times that any process printed after `word`, in ascending order. */
const jobTimes = (word) =>
  printed(new RegExp(`^${word} (\\d+)$`, 'gm'))
    .map(([, unixMs]) => Number(unixMs))
    .sort((a, b) => a - b)

const startThree = async () => {
  clients.targets = [startShop(), startShop(), startShop()]
  await untilOneCluster(clients.targets)
  clients.start()
  await untilMoreWrites()
}

const deploy = async () => {
  const oldShops = clients.targets
  const oldAndNewShops = [...oldShops, startShop(), startShop(), startShop()]
  await untilOneCluster(oldAndNewShops)
  clients.targets = oldAndNewShops
  for (const old of oldShops) {
    clients.targets = clients.targets.filter((shop) => shop !== old)
    old.process.kill('SIGTERM')
    await until(`${old.name} has left`, () => old.process.child.exitCode === 0)
  }
  await untilMoreWrites()
  assert.deepEqual(clients.failures, [])
}

const failOver = async () => {
  await database.failOver()
  await untilMoreWrites()
  await untilOneCluster(clients.targets)
  assert.deepEqual(
    clients.failures.filter(({ path }) => path.startsWith('/order')),
    [],
  )
}

/**
 * Kills every process and waits until a run is due. The kill happens between runs, because the library correctly
 * retries a run whose completion wasn't recorded.
 */
const killAllAcrossRun = async () => {
  const nextRunMs = () => jobTimes('recorded').at(-1) + jobIntervalMs
  await until('the job is between two runs', () => nextRunMs() - Date.now() > 2000)
  await Promise.all([killProcesses(), clients.stop()])
  await until('the job is due, and all processes are dead', () => Date.now() > nextRunMs())
}

const check = async () => {
  await clients.stop()
  await Promise.all(clients.targets.map((shop) => clients.check(shop)))
  await until('the job has caught up', () => jobTimes('ran').at(-1) > Date.now() - jobIntervalMs)
  await killProcesses()
  const starts = printed(/^started order (\d+), attempt (\d+)$/gm)
  assert.equal(new Set(starts.map(([line]) => line)).size, starts.length, 'an attempt has started twice')
  for (const id of clients.orders)
    assert.equal(starts.filter((start) => start[1] === id).length, 1, `the order ${id} has not run exactly once`)
  const runs = jobTimes('ran')
  assert.deepEqual(
    runs,
    runs.map((_, i) => runs[0] + i * jobIntervalMs),
  )
  console.log(`${clients.orders.length} orders, ${clients.flags.size} keys and ${runs.length} runs are correct`)
}

try {
  await database.start()
  await database.addStandby()
  for (const step of [startThree, deploy, failOver, killAllAcrossRun, startThree, check]) {
    console.log(step.name)
    await step()
  }
} catch (error) {
  for (const shop of allShops) console.error(`The output of ${shop.name}:\n${shop.process.output}`)
  console.error(error)
  process.exitCode = 1
} finally {
  await Promise.all([killProcesses(), clients.stop()])
  await database.remove()
}
