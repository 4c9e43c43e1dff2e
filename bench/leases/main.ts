import { setTimeout as delay } from 'node:timers/promises'
import { killProcesses } from '../../test/support/processes.js'
import { costOf } from '../idle/processes.js'
import { markdown, median, milliseconds, progress, type Run, sum, whole } from '../lib/report.js'
import { requireSerf } from '../serf/agents.js'
import { type Member, type System, systems } from './systems.js'

interface Load {
  readonly size: number
  /** The number of leases per process. */
  readonly leases: number
  /** The warm-up time, which lets V8 compile the hot code. */
  readonly settleS: number
  readonly durationS: number
}

interface Result {
  readonly cpuMs: number
  /** The CPU time per second of the busiest process, which may be the Redis server. */
  readonly busiestMs: number
  /** The median delay before a reader sees a renewal, or `NaN` for Serf. */
  readonly delayMs: number
  readonly expiries: number
}

const loads: readonly Load[] = [
  { size: 16, leases: 20, settleS: 45, durationS: 10 },
  { size: 40, leases: 1, settleS: 120, durationS: 10 },
]
const quickLoad: Load = { size: 3, leases: 20, settleS: 1, durationS: 3 }
/** Caps Serf's warm-up time, since it has no JIT compiler. */
const maxSerfSettleS = 8

const settleSOf = (system: System, { settleS }: Load): number =>
  system === 'Serf' ? Math.min(settleS, maxSerfSettleS) : settleS

/** Measures the cost when every process renews its own leases and reads everyone else's. */
export const run: Run = async ({ quick, runs }) => {
  requireSerf()
  const names = Object.keys(systems) as System[]
  const rows: string[][] = []
  for (const load of quick ? [quickLoad] : loads) {
    const results = new Map(names.map((system) => [system, [] as Result[]]))
    for (let turn = 0; turn < runs; turn++) {
      for (const system of names) results.get(system)!.push(await measure(system, load))
    }
    for (const [system, ofSystem] of results)
      rows.push([`${load.size}×${load.leases}`, system, `${settleSOf(system, load)} s`, ...cellsOf(ofSystem)])
  }
  return markdown(
    ['processes×leases', '', 'age', 'CPU per second', 'busiest process', 'median delay', 'false expiries'],
    rows,
  )
}

const cellsOf = (results: readonly Result[]): string[] => {
  const delayMs = median(results.map((result) => result.delayMs))
  return [
    milliseconds(median(results.map(({ cpuMs }) => cpuMs))),
    milliseconds(median(results.map(({ busiestMs }) => busiestMs))),
    Number.isNaN(delayMs) ? '' : `${whole(delayMs)} ms`,
    whole(sum(results.map(({ expiries }) => expiries))),
  ]
}

const measure = async (system: System, load: Load): Promise<Result> => {
  const { size, leases, durationS } = load
  const { start, server } = await systems[system](leases)
  const members: Member[] = []
  for (let i = 0; i < size; i++) members.push(await start(i))
  const processes = members.map((member) => member.process)
  const takeTallies = () => Promise.all(members.map((member) => member.takeTally()))
  await Promise.all(members.map((member) => member.hold()))
  await delay(1000 * settleSOf(system, load))

  await takeTallies()
  const serverBeforeMs = server?.cpuMs() ?? 0
  const { cpuMsPerSecond } = await costOf(processes, durationS)
  const serverMs = (server?.cpuMs() ?? 0) - serverBeforeMs
  const tallies = await takeTallies()
  await killProcesses()

  if (tallies.some(({ renewals }) => renewals === 0)) throw new Error(`a process of ${system} has seen no renewal`)
  const cpuMs = (sum(cpuMsPerSecond) + serverMs / durationS) / size
  const seenShare = sum(tallies.map(({ renewals }) => renewals)) / (size * (size - 1) * leases * durationS)
  progress(`${system}, ${size}×${leases}: ${milliseconds(cpuMs)} of CPU, ${whole(100 * seenShare)} % of renewals seen`)
  return {
    cpuMs,
    busiestMs: Math.max(...cpuMsPerSecond, serverMs / durationS),
    delayMs: median(tallies.flatMap(({ delaysMs }) => delaysMs)),
    expiries: sum(tallies.map(({ expiries }) => expiries)),
  }
}
