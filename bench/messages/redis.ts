import { spawn, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'

const packages = ['redis@6.4.0', '@socket.io/redis-adapter@8.3.0']

/** A Redis server of this benchmark's own, and the packages that speak to it. */
export interface Redis {
  readonly port: number
  readonly packages: string
  /** CPU that the server process has used. */
  readonly cpuMs: () => number
  readonly stop: () => void
}

/** Starts Debian's `redis-server` on a free port, without persistence. Throws an error that says how to install it. */
export const startRedis = async (folder: string): Promise<Redis> => {
  if (spawnSync('redis-server', ['--version']).status !== 0) {
    throw new Error('--messages compares with Redis, and redis-server is missing: apt-get install redis-server')
  }
  install(folder)
  const port = await freePort()
  const server = spawn('redis-server', [
    '--port',
    String(port),
    '--bind',
    '127.0.0.1',
    '--save',
    '',
    '--appendonly',
    'no',
  ])
  while (!(await answers(port))) await new Promise((resolve) => setTimeout(resolve, 20))
  return { port, packages: folder, cpuMs: () => cpuOf(server.pid!), stop: () => void server.kill() }
}

const install = (folder: string): void => {
  if (existsSync(join(folder, 'node_modules/@socket.io/redis-adapter'))) return
  mkdirSync(folder, { recursive: true })
  writeFileSync(join(folder, 'package.json'), '{"private":true}\n')
  const options = ['--no-audit', '--no-fund', '--ignore-scripts', '--loglevel=error', '--legacy-peer-deps']
  const { status } = spawnSync('npm', ['install', ...packages, ...options], { cwd: folder, stdio: 'inherit' })
  if (status !== 0) throw new Error(`${packages.join(' and ')} could not be installed`)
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

/** The first field is the CPU time of the main thread in nanoseconds. That thread does all the work of publishing. */
const cpuOf = (pid: number): number => parseInt(readFileSync(`/proc/${pid}/schedstat`, 'utf8')) / 1e6
