import { readFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { killProcesses } from '../../test/support/processes.js'
import { costOf } from '../idle/processes.js'
import {
  digits,
  kilobytes,
  medianAndMax,
  milliseconds,
  paragraphs,
  progress,
  type Run,
  type RunOptions,
  seconds,
  sideBySide,
  sum,
  whole,
} from '../lib/report.js'
import { requireSerf } from '../serf/agents.js'
import { Cluster } from './cluster.js'
import type { Sample } from './host-process.js'
import { type Hosts, serfAgents, sharedProcesses } from './hosts.js'

const processes = 5
const writesPerSecond = 5

/** The parameters of a run. Durations are in seconds on the nodes' clocks, which may be slowed down. */
interface Plan {
  readonly size: number
  /** The factor by which the nodes' clocks are slowed down, which effectively multiplies their CPU budget. */
  readonly slowdown: number
  readonly settleS: number
  readonly restS: number
  readonly writingS: number
  readonly kills: number
  readonly replacements: number
}

const planOf = ({ quick, runs }: RunOptions, size: number, slowdown: number): Plan =>
  quick
    ? { size: 8, slowdown: Math.min(slowdown, 2), settleS: 1, restS: 1, writingS: 2, kills: 2, replacements: 1 }
    : { size, slowdown, settleS: 10, restS: 15 * runs, writingS: 30 * runs, kills: size / 10, replacements: 5 * runs }

const describe = ({ size, settleS, restS, writingS, kills, replacements }: Plan): string =>
  `The cluster has ${size} nodes and uses encryption. Its only seed runs in a separate process, and **the other nodes share ${processes} processes**. ` +
  `They start together, settle for ${settleS} s and idle for ${restS} s. For the next ${writingS} s, they take turns writing, at a total of ${writesPerSecond} writes per second. ` +
  `Then ${kills} nodes are killed at once, and ${replacements} are replaced one by one. ` +
  `CPU and traffic are per node per second. Where a cell has two times, they are the median and the maximum.`

export const runWithSerf: Run = async (options) => {
  requireSerf()
  // Settle and measure for longer: our startup connections stay open for 120 s, and with 100 agents, Serf only does a
  // full state sync every 90 s.
  const longRest = options.quick ? {} : { settleS: 130, restS: 90 * options.runs }
  const plan = { ...planOf(options, 100, 1), ...longRest }
  const ours = await measure(await sharedProcesses(processes, 1), plan)
  const serf = await measure(serfAgents(), plan)
  return paragraphs(
    `${describe(plan)} Serf runs afterwards, with one process per agent, and writes by setting a tag.`,
    sideBySide(['grapevine-rx', 'Serf'], [ours, serf]),
  )
}

export const runWithSlowClocks: Run = async (options) => {
  const plan = planOf(options, 300, 5)
  const ours = await measure(await sharedProcesses(processes, plan.slowdown), plan)
  return paragraphs(
    `${describe(plan)} **The nodes' clocks run ${plan.slowdown} times slower than real time**, and all figures use those clocks.`,
    sideBySide(['grapevine-rx'], [ours]),
  )
}

const measure = async (hosts: Hosts, plan: Plan): Promise<Record<string, string>> => {
  const { size, slowdown, settleS, restS, writingS, kills, replacements } = plan
  const secondMs = 1000 * slowdown
  const cluster = new Cluster(hosts.startNode, 90 * secondMs)
  const samples: Sample[] = []
  const sampling = hosts.samples$.subscribe((sample) => samples.push(sample))
  const mostSocketsFrom = (first: number): string =>
    whole(Math.max(...samples.slice(first).map(({ sockets }) => sockets)))
  const costsOf = async (phase: string, durationS: number) => {
    progress(`${phase}, for ${durationS * slowdown} s`)
    const before = { bytes: loopbackBytes(), samples: samples.length }
    const { cpuMsPerSecond } = await costOf(hosts.processes, durationS * slowdown)
    return {
      [`${phase}: CPU`]: milliseconds((sum(cpuMsPerSecond) * slowdown) / size),
      [`${phase}: traffic`]: kilobytes((loopbackBytes() - before.bytes) / size / durationS),
      [`${phase}: sockets on the busiest node`]: mostSocketsFrom(before.samples),
    }
  }

  progress(`a cold start of ${size} nodes`)
  const startMs = await cluster.coldStart(size)
  await delay(settleS * secondMs)
  const start = {
    'cold start: all know each other': seconds(startMs / slowdown),
    'cold start: sockets on the busiest node': mostSocketsFrom(0),
  }
  const rest = await costsOf('at rest', restS)
  const [writing, arrivedShare] = await Promise.all([
    costsOf('with writes', writingS),
    cluster.writeInTurn(writingS * writesPerSecond, secondMs / writesPerSecond, secondMs),
  ])
  sampling.unsubscribe()

  progress('a kill and replacements')
  const killMs = await cluster.crash(kills)
  const joinsMs: number[] = []
  const leavesMs: number[] = []
  for (let i = 0; i < replacements; i++) {
    joinsMs.push((await cluster.join()) / slowdown)
    leavesMs.push((await cluster.leave()) / slowdown)
  }
  const { falseFailures } = cluster
  await killProcesses()

  const lagsMs = samples.flatMap(({ lagMs }) => lagMs ?? [])
  const warnings = new Set(samples.flatMap(({ warnings = [] }) => warnings))
  progress(`warnings before the kill: ${[...warnings].join(', ') || 'none'}`)
  if (lagsMs.length > 0) progress(`a timer was up to ${seconds(Math.max(...lagsMs) / slowdown)} late`)
  return {
    ...start,
    ...rest,
    ...writing,
    'with writes: arrived 1 s after the last': `${digits(100 * arrivedShare)} %`,
    'all report the killed nodes': seconds(killMs / slowdown),
    'a new node and all others know each other': medianAndMax(joinsMs),
    'all report a node that leaves': medianAndMax(leavesMs),
    'false failures': whole(falseFailures),
  }
}

/** Returns the total bytes on the loopback interface so far, including IP, TCP and UDP headers. */
const loopbackBytes = (): number => Number(/lo:\s*(\d+)/.exec(readFileSync('/proc/net/dev', 'utf8'))![1])
