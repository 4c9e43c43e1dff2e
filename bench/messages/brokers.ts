import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { execaSync } from 'execa'
import { startProcess, succeeds } from '../../test/support/processes.js'
import { sum } from '../lib/report.js'
import { clients, clientsFolder } from './broker-clients.js'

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

/** A broker started just for this benchmark. `killProcesses` stops it. */
export interface Broker {
  readonly port: number
  /** Returns the broker's total CPU time so far, across all threads. */
  readonly cpuMs: () => number
}

/**
 * Starts a locally installed broker on a free port, and installs the client libraries. If the broker is missing, throws
 * an error that says how to install it.
 */
export const startBroker = async (program: keyof typeof flags): Promise<Broker> => {
  if (!succeeds(program, '--version')) {
    throw new Error(`this benchmark compares with ${program}, which is missing: apt-get install ${program}`)
  }
  installClients()
  const port = await freePort()
  const server = startProcess(program, ['--port', String(port), ...flags[program]], { stdio: 'ignore' })
  while (!(await answers(port))) {
    if (server.child.exitCode !== null) throw new Error(`${program} could not listen on port ${port}`)
    await setTimeout(20)
  }
  return { port, cpuMs: () => cpuOf(server.child.pid!) }
}

const installClients = (): void => {
  if (Object.keys(clients).every((name) => existsSync(join(clientsFolder, 'node_modules', name)))) return
  mkdirSync(clientsFolder, { recursive: true })
  writeFileSync(join(clientsFolder, 'package.json'), JSON.stringify({ private: true, dependencies: clients }))
  const options = ['--no-audit', '--no-fund', '--ignore-scripts', '--loglevel=error', '--legacy-peer-deps']
  execaSync('npm', ['install', ...options], { cwd: clientsFolder, stdio: 'inherit' })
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

/** Returns a process's CPU time in ms. The first field of each thread's `schedstat` is its CPU time in nanoseconds. */
const cpuOf = (pid: number): number =>
  sum(
    readdirSync(`/proc/${pid}/task`).map((id) => parseInt(readFileSync(`/proc/${pid}/task/${id}/schedstat`, 'utf8'))),
  ) / 1e6
