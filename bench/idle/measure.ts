import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { rootPath } from '../folders.js'
import { median } from '../stats.js'

const processes = 5
const settleMs = 60_000
/** V8 shrinks its heap once in the first minutes, and Go collects every two minutes. A shorter time would catch these by chance. */
const measureMs = 300_000

export interface IdleFigure {
  readonly system: string
  readonly cpuMsPerSecond: number
  readonly residentMb: number
  /** The part that is not mapped from files, such as the Node binary. */
  readonly privateMb: number
}

interface System {
  readonly name: string
  readonly start: (index: number) => ChildProcess
}

/** The Node versions that are compared, as npm's package `node` names them. */
const versions = ['20', '22', '24']

/** Installs a Node version once, and returns the path of its binary. */
const binaryOf = (version: string): string => {
  const folder = join(rootPath, 'node_modules/.cache/grapevine-rx-bench', `node-${version}`)
  const binary = join(folder, 'node_modules/node/bin/node')
  if (!existsSync(binary)) {
    mkdirSync(folder, { recursive: true })
    execFileSync('npm', ['install', '--prefix', folder, '--no-audit', '--no-fund', `node@${version}`])
  }
  return binary
}

const ours = (version: string, index: number): System => {
  const binary = binaryOf(version)
  const script = join(rootPath, 'bench/idle/node.mjs')
  const port = String(7100 + index)
  const start = (at: number): ChildProcess => spawn(binary, [script, `127.0.1.${at}`, port], { stdio: 'inherit' })
  return { name: `ours, Node ${version}`, start }
}

const floor = (version: string): System => ({
  name: `RxJS and one connection, Node ${version}`,
  start: () => spawn(binaryOf(version), [join(rootPath, 'bench/idle/floor.mjs')], { stdio: 'inherit' }),
})

const serf: System = {
  name: 'Serf agent',
  start: (at) => {
    const place = [`-node=n${at}`, `-bind=127.0.2.${at}:7200`, `-rpc-addr=127.0.2.${at}:7201`]
    return spawn('serf', ['agent', ...place, '-retry-join=127.0.2.1:7200', '-retry-interval=1s'], { stdio: 'ignore' })
  },
}

const hasSerf = (): boolean => {
  try {
    execFileSync('serf', ['version'], { stdio: 'ignore' })
    return true
  } catch {
    console.log('no Serf to compare with: apt-get install serf')
    return false
  }
}

/** CPU time of a process so far, user and system, in milliseconds. Linux counts it in hundredths of a second. */
const cpuMs = (pid: number): number => {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]?.split(' ') ?? []
  return (Number(fields[11]) + Number(fields[12])) * 10
}

const memoryMb =
  (field: string) =>
  (pid: number): number =>
    Number(new RegExp(`${field}:\\s+(\\d+)`).exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) / 1024

/** Runs clusters of five idle processes of each system at the same time, and measures what one process takes. Linux only. */
export const idleFigures = async (): Promise<IdleFigure[]> => {
  execFileSync(process.execPath, [join(rootPath, 'scripts/build.mjs')]) // the processes load the package as users get it
  const systems = [...versions.map(ours), ...(hasSerf() ? [serf] : []), ...versions.map(floor)]
  const running = systems.map(({ name, start }) => ({
    name,
    children: Array.from({ length: processes }, (_, i) => start(i + 1)),
  }))
  try {
    console.log(`  this takes ${(settleMs + measureMs) / 60_000} minutes`)
    await delay(settleMs)
    const pids = running.map(({ children }) => children.map(({ pid }) => pid as number))
    const before = pids.map((some) => some.map(cpuMs))
    await delay(measureMs)
    return running.map(({ name }, system) => {
      const own = pids[system] as number[]
      const spentMs = own.reduce((sum, pid, i) => sum + cpuMs(pid) - (before[system]?.[i] ?? 0), 0)
      return {
        system: name,
        cpuMsPerSecond: spentMs / processes / (measureMs / 1000),
        residentMb: median(own.map(memoryMb('VmRSS'))),
        privateMb: median(own.map(memoryMb('RssAnon'))),
      }
    })
  } finally {
    for (const { children } of running) for (const child of children) child.kill('SIGKILL')
  }
}
