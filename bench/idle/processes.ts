import { readdirSync, readFileSync, statSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { forkNode, killProcesses, type RunningProcess } from '../../test/support/processes.js'
import { median, progress, type RunOptions } from '../lib/report.js'
import type { NodeReport, NodeSetup } from './node.js'

const size = 5

/** Processes of one kind. */
export interface Group {
  readonly start: (index: number) => RunningProcess | Promise<RunningProcess>
  /** Rejects if the process was not in the state that the benchmark claims to measure. */
  readonly check?: (child: RunningProcess) => Promise<void>
}

/** A cluster with one node in each process. The names fit a certificate for `node`. */
export const nodeGroup = (setup: NodeSetup): Group => {
  const seeds: string[] = []
  return {
    start: async (index) => {
      const options = { ...setup.options, name: `node:${index + 1}`, seeds }
      const child = forkNode(new URL('node.js', import.meta.url), [JSON.stringify({ ...setup, options })])
      const { port } = await child.nextMessage<NodeReport>()
      if (index === 0) seeds.push(`127.0.0.1:${port}`)
      return child
    },
    check: async (child) => {
      const { livePeers } = await child.request<NodeReport>('report')
      if (livePeers !== size - 1) throw new Error(`a node sees ${livePeers} of ${size - 1} peers`)
    },
  }
}

/**
 * Measures the cost of each group, and describes the method. All groups run at the same time, so that other load on the machine
 * affects them alike. It reads `/proc`, which works for any program, but only on Linux.
 */
export const measureIdle = async (groups: readonly Group[], { quick, runs }: RunOptions) => {
  // V8's compiler still takes 30 to 40 % of an idle node's CPU in these first minutes, and the figures include it.
  const [settleS, idleS] = quick ? [2, 3] : [30, 90 * runs]
  const running = groups.map((group) => ({ ...group, children: [] as RunningProcess[] }))
  for (let i = 0; i < size; i++) for (const { start, children } of running) children.push(await start(i))
  progress(`idle for ${settleS + idleS} s`)
  await delay(settleS * 1000)
  const costs = await Promise.all(running.map(({ children }) => costOf(children, idleS)))
  for (const { check, children } of running) for (const child of children) await check?.(child)
  await killProcesses()
  const method =
    `We run ${size} idle processes of each kind side by side on loopback. ` +
    `After a ${settleS} s warm-up, we measure them for ${idleS} s. Figures are per process.`
  return { costs, method }
}

/** Measures the CPU of the processes for some time, and then their memory. */
export const costOf = async (children: readonly RunningProcess[], durationS: number) => {
  const beforeMs = children.map(cpuMsOf)
  await delay(durationS * 1000)
  return {
    /** One sample for each process. */
    cpuMsPerSecond: children.map((child, i) => (cpuMsOf(child) - beforeMs[i]!) / durationS),
    residentBytes: median(children.map((child) => memoryBytesOf(child, 'VmRSS'))),
    /** Excludes mapped files, such as the Node binary. */
    privateBytes: median(children.map((child) => memoryBytesOf(child, 'RssAnon'))),
  }
}

export const socketsOf = ({ child: { pid } }: RunningProcess): number => {
  const folder = `/proc/${pid}/fd`
  return readdirSync(folder).filter((file) => statSync(`${folder}/${file}`, { throwIfNoEntry: false })?.isSocket())
    .length
}

/** User and system time. Linux counts both in hundredths of a second. */
const cpuMsOf = ({ child: { pid } }: RunningProcess): number => {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]!.split(' ')
  return (Number(fields[11]) + Number(fields[12])) * 10
}

const memoryBytesOf = ({ child: { pid } }: RunningProcess, field: string): number =>
  Number(new RegExp(`${field}:\\s+(\\d+)`).exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) * 1024
