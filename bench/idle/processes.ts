import { readdirSync, readFileSync, statSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { forkNode, killProcesses, type RunningProcess } from '../../test/support/processes.js'
import { median, progress, type RunOptions } from '../lib/report.js'
import type { NodeReport, NodeSetup } from './node.js'

const size = 5

/** A group of processes of the same kind. */
export interface Group {
  readonly start: (index: number) => RunningProcess | Promise<RunningProcess>
  /** Rejects if the process isn't in the state that the benchmark is meant to measure. */
  readonly check?: (child: RunningProcess) => Promise<void>
}

/** Creates a group that runs one node per process. The nodes' names match a certificate issued for `node`. */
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
 * Measures each group's idle cost, and returns the results with a description of the method. The groups run
 * concurrently, so background load affects them equally. Usage comes from `/proc`, which works for any program, but
 * only on Linux.
 */
export const measureIdle = async (groups: readonly Group[], { quick, runs }: RunOptions) => {
  // The figures include V8's compiler, which still accounts for 30 to 40% of an idle node's CPU in the first few
  // minutes.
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

/** Measures the processes' CPU usage for `durationS`, then their memory. */
export const costOf = async (children: readonly RunningProcess[], durationS: number) => {
  const beforeMs = children.map(cpuMsOf)
  await delay(durationS * 1000)
  return {
    /** One sample per process. */
    cpuMsPerSecond: children.map((child, i) => (cpuMsOf(child) - beforeMs[i]!) / durationS),
    residentBytes: median(children.map((child) => memoryBytesOf(child, 'VmRSS'))),
    /** Excludes memory-mapped files, such as the Node binary. */
    privateBytes: median(children.map((child) => memoryBytesOf(child, 'RssAnon'))),
  }
}

export const socketsOf = ({ child: { pid } }: RunningProcess): number => {
  const folder = `/proc/${pid}/fd`
  return readdirSync(folder).filter((file) => statSync(`${folder}/${file}`, { throwIfNoEntry: false })?.isSocket())
    .length
}

/** Returns a process's user plus system CPU time, which Linux reports in hundredths of a second. */
const cpuMsOf = ({ child: { pid } }: RunningProcess): number => {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]!.split(' ')
  return (Number(fields[11]) + Number(fields[12])) * 10
}

const memoryBytesOf = ({ child: { pid } }: RunningProcess, field: string): number =>
  Number(new RegExp(`${field}:\\s+(\\d+)`).exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) * 1024
