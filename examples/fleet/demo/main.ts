// Starts the gateway and three workers, and serves the page with controls that break them. Don't deploy this folder.
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import express from 'express'
import { run, WorkerProcess } from './processes.js'
import { controls, proxyTo, sameOriginOnly } from './routes.js'

const host = '127.0.0.1'
const { PORT = 3000 } = process.env

const fail = (message: string) => {
  console.error(message)
  process.exit(1)
}

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit())

const app = express().use(sameOriginOnly)
const server = app.listen(Number(PORT), host)
await once(server, 'listening').catch((error: unknown) =>
  fail(
    `${String(error)}\nFree that port or pick another one: PORT=${Number(PORT) + 1} npm start --prefix examples/fleet`,
  ),
)

/** Lets the system pick the gateway's gossip port, so that the demo doesn't join another copy of the app. */
const freePort = async () => {
  const probe = createServer().listen(0, host)
  await once(probe, 'listening')
  const { port } = probe.address() as AddressInfo
  await once(probe.close(), 'close')
  return String(port)
}

const seedPort = await freePort()
const env = { ...process.env, HOST: host, PORT: '0', GOSSIP_PORT: '0', GOSSIP_SEEDS: `${host}:${seedPort}` }
const gateway = run('main', [], { ...env, GOSSIP_PORT: seedPort })
gateway.once('exit', () => fail('Stopping because the gateway exited.'))
const gatewayUrl = await new Promise<string>((resolve) => {
  createInterface({ input: gateway.stdout }).on('line', (line) => {
    const url = /^gateway listening on (\S+)/.exec(line)?.[1]
    if (url) resolve(url)
    else console.log(line)
  })
})

app.use('/controls', controls(['ada', 'bob', 'cleo'].map((name) => new WorkerProcess(name, env))))
app.all(['/feed', '/jobs'], proxyTo(gatewayUrl))
app.use(express.static(join(import.meta.dirname, '../page/browser')))

const { port } = server.address() as AddressInfo
console.log(`\nThe job board is running at http://${host}:${port} (press Ctrl-C to stop)\n`)
