import { spawn, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { connect, createServer } from 'node:net'
import { join, resolve } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { sum } from '../lib/report.js'
import { track } from './processes.js'

const clients = {
  ioredis: '6.2.0',
  redis: '6.4.0',
  '@socket.io/redis-adapter': '8.3.0',
  'rate-limit-redis': '6.0.1',
  nats: '2.29.3',
}
const clientsFolder = resolve('node_modules/.cache/grapevine-rx-bench/clients')

const flags = {
  'redis-server': [
    '--bind',
    '127.0.0.1',
    '--save',
    '',
    '--appendonly',
    'no',
    '--client-output-buffer-limit',
    'pubsub 0 0 0',
  ],
  'nats-server': ['--addr', '127.0.0.1'],
}

/** A server of this benchmark's own. `stopProcesses` ends it. */
export interface Broker {
  readonly port: number
  /** The CPU time of all its threads so far. */
  readonly cpuMs: () => number
}

/** Starts Debian's build of a broker on a free port, and installs the clients. Throws an error that says what is missing. */
export const startBroker = async (program: keyof typeof flags): Promise<Broker> => {
  if (spawnSync(program, ['--version']).status !== 0) {
    throw new Error(`this benchmark compares with ${program}, which is missing: apt-get install ${program}`)
  }
  installClients()
  const port = await freePort()
  const server = track(spawn(program, ['--port', String(port), ...flags[program]], { stdio: 'ignore' }))
  while (!(await answers(port))) {
    if (server.exitCode !== null) throw new Error(`${program} could not listen on port ${port}`)
    await setTimeout(20)
  }
  return { port, cpuMs: () => cpuOf(server.pid!) }
}

export const loadClient = (name: keyof typeof clients): unknown => createRequire(`${clientsFolder}/`)(name)

const installClients = (): void => {
  if (Object.keys(clients).every((name) => existsSync(join(clientsFolder, 'node_modules', name)))) return
  mkdirSync(clientsFolder, { recursive: true })
  writeFileSync(join(clientsFolder, 'package.json'), JSON.stringify({ private: true, dependencies: clients }))
  const options = ['--no-audit', '--no-fund', '--ignore-scripts', '--loglevel=error', '--legacy-peer-deps']
  const { status } = spawnSync('npm', ['install', ...options], { cwd: clientsFolder, stdio: 'inherit' })
  if (status !== 0) throw new Error(`${Object.keys(clients).join(', ')} could not be installed`)
}

const freePort = (): Promise<number> =>
  new Promise((resolve) => {
    const server = createServer().listen(0, '127.0.0.1', () => {
      const { port } = server.address() as { port: number }
      server.close(() => resolve(port))
    })
  })

const answers = (port: number): Promise<boolean> =>
  new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1', () => resolve(true))
    socket.on('connect', () => socket.destroy()).on('error', () => resolve(false))
  })

/** The first field of `schedstat` is the CPU time of a thread in nanoseconds. */
const cpuOf = (pid: number): number =>
  sum(
    readdirSync(`/proc/${pid}/task`).map((id) => parseInt(readFileSync(`/proc/${pid}/task/${id}/schedstat`, 'utf8'))),
  ) / 1e6
