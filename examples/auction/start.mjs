// Builds the server, and runs three processes of it. As a platform would, it starts a process again when a signal has ended it.
import { build } from 'esbuild'
import { execFileSync, spawn } from 'node:child_process'
import { join } from 'node:path'

const {
  PORT = 3001,
  GOSSIP_PORT = 7821,
  DATABASE_URL,
  SQLITE_FILE = join(import.meta.dirname, 'auction.db'),
} = process.env
const program = join(import.meta.dirname, 'dist/main.js')
const GOSSIP_SEEDS = `127.0.0.1:${GOSSIP_PORT}-${Number(GOSSIP_PORT) + 2}`

if (!DATABASE_URL && process.getBuiltinModule('node:sqlite') === undefined) {
  console.log(
    'This Node has no node:sqlite, so the auction uses better-sqlite3. Its first install may compile for minutes.',
  )
  execFileSync(process.execPath, [join(import.meta.dirname, '../../scripts/install-extras.mjs'), 'sqlite'], {
    stdio: 'inherit',
  })
}

const entryPoints = [join(import.meta.dirname, 'server/main.ts')]
await build({ entryPoints, outfile: program, bundle: true, packages: 'external', platform: 'node', format: 'esm' })

const servers = []
let isStopping = false

const stop = () => {
  isStopping = true
  for (const server of servers) server.kill()
}

const start = (i) => {
  const ports = { PORT: Number(PORT) + i, GOSSIP_PORT: Number(GOSSIP_PORT) + i }
  const env = { ...process.env, ...ports, NODE_NAME: `auction-${i + 1}`, GOSSIP_SEEDS, SQLITE_FILE }
  servers[i] = spawn(process.execPath, [program], { env, stdio: 'inherit' })
  servers[i].on('exit', (status) => {
    if (isStopping) return
    if (!status) return start(i)
    process.exitCode = 1 // it has printed why it cannot run
    stop()
  })
}

for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, stop)
for (const i of [0, 1, 2]) start(i)
