import { writeFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { killProcesses, type RunningProcess } from '../../test/support/processes.js'
import { chartsBySize } from '../charts/by-size.js'
import { colors } from '../charts/chart.js'
import type { NodeReport } from '../idle/node.js'
import { costOf, nodeGroup } from '../idle/processes.js'
import { markdown, mean, milliseconds, paragraphs, progress, ratio, type Run, whole } from '../lib/report.js'
import { requireSerf, serfGroup, setTag, viewOfAgent } from './agents.js'

const title = 'CPU per process by cluster size, compared with Serf'
const figure = 'images/serf.svg'
const writesPerSecond = 5
/** How long the last write may take to reach the seed. */
const arrivalMs = 3000

/** The mean CPU time per process per second. */
interface CpuMs {
  readonly node: number
  readonly serf: number
}

interface Result {
  readonly size: number
  readonly idle: CpuMs
  readonly writing: CpuMs
}

export const run: Run = async ({ quick, runs, write, nodes = quick ? [3] : [5, 10, 20, 40] }) => {
  requireSerf()
  const durationS = quick ? 3 : 20 * runs
  const results: Result[] = []
  for (const size of nodes) results.push(await measure(size, durationS))
  if (write) writeFileSync(`docs/${figure}`, chartOf(results))
  const cellsOf = ({ node, serf }: CpuMs): string[] => [milliseconds(node), milliseconds(serf), ratio(node / serf)]
  return paragraphs(
    `![${title}](../${figure})`,
    `Every node and Serf agent runs in its own process, and the nodes use no optional features. Both clusters run at the same time on loopback, without encryption. ` +
      `After a ${durationS} s warm-up, we measure them for ${durationS} s while idle, and then for ${durationS} s with ${writesPerSecond} writes per second ` +
      `in each cluster. The processes take turns writing, which for Serf means setting a tag. The figures are CPU time per process per second.`,
    markdown(
      ['processes', 'at rest', 'Serf', 'ratio', 'with writes', 'Serf', 'ratio'],
      results.map(({ size, idle, writing }) => [whole(size), ...cellsOf(idle), ...cellsOf(writing)]),
    ),
  )
}

const measure = async (size: number, durationS: number): Promise<Result> => {
  progress(`${size} processes of each kind, for ${3 * durationS} s`)
  const group = nodeGroup({})
  const nodes: RunningProcess[] = []
  const agents: RunningProcess[] = []
  for (let i = 0; i < size; i++) {
    nodes.push(await group.start(i))
    agents.push(await serfGroup.start(i))
  }
  const cpuMs = async (): Promise<CpuMs> => {
    const [node, serf] = await Promise.all([costOf(nodes, durationS), costOf(agents, durationS)])
    return { node: mean(node.cpuMsPerSecond), serf: mean(serf.cpuMsPerSecond) }
  }
  const writeInBoth = async (value: number): Promise<void> => {
    const writer = 1 + (value % (size - 1)) // the seed only reads
    await Promise.all([nodes[writer]!.request(value), setTag(writer, value)])
  }

  await delay(durationS * 1000)
  const idle = await cpuMs()
  const writes = durationS * writesPerSecond
  const values = Array.from({ length: writes }, (_, i) => i + 1)
  const written = values.map((value) => delay(((value - 1) * 1000) / writesPerSecond, value).then(writeInBoth))
  const [writing] = await Promise.all([cpuMs(), ...written])

  await delay(arrivalMs)
  const views = { node: await nodes[0]!.request<NodeReport>('report'), agent: await viewOfAgent(0) }
  for (const [kind, { livePeers, lastValue }] of Object.entries(views)) {
    if (livePeers !== size - 1 || lastValue !== writes)
      throw new Error(`the first ${kind} has ${livePeers} of ${size - 1} peers, and write ${lastValue} of ${writes}`)
  }
  await killProcesses()
  return { size, idle, writing }
}

const chartOf = (results: readonly Result[]): string => {
  const runsOf = (system: keyof CpuMs) =>
    results.map(({ size, idle, writing }) => ({ size, idleMs: idle[system], writingMs: writing[system] }))
  const unit = 'ms of CPU per second and process'
  return chartsBySize(
    title,
    [
      { label: 'grapevine-rx', color: colors.blue, runs: runsOf('node') },
      { label: 'Serf', color: colors.red, runs: runsOf('serf') },
    ],
    [
      { title: 'At rest', unit, valueOf: ({ idleMs }) => idleMs },
      { title: `With ${writesPerSecond} writes a second in the cluster`, unit, valueOf: ({ writingMs }) => writingMs },
    ],
  )
}
