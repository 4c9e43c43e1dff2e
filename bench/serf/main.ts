import { writeFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { setTimeout as delay } from 'node:timers/promises'
import { killProcesses, type RunningProcess } from '../../test/support/processes.js'
import { chartsBySize } from '../charts/by-size.js'
import { colors } from '../charts/chart.js'
import type { NodeReport } from '../idle/node.js'
import { costOf, nodeGroup } from '../idle/processes.js'
import { markdown, mean, median, milliseconds, paragraphs, progress, ratio, type Run, whole } from '../lib/report.js'
import { requireSerf, sendTags, startAgent, viewOfAgent } from './agents.js'

const title = 'CPU per process by cluster size, compared with Serf'
const figure = 'images/serf.svg'
const writesPerSecond = 5
/** How long the last write may take to reach the seed. */
const arrivalMs = 3000

interface Times {
  readonly node: number
  readonly serf: number
}

interface Result {
  readonly size: number
  /** The mean CPU time per process per second. */
  readonly idle: Times
  readonly writing: Times
  /** The median time until the seed has a write. */
  readonly arrival: Times
}

export const run: Run = async ({ quick, runs, write, nodes = quick ? [3] : [5, 10, 20, 40] }) => {
  requireSerf()
  const durationS = quick ? 3 : 20 * runs
  const results: Result[] = []
  for (const size of nodes) results.push(await measure(size, durationS))
  if (write) writeFileSync(`docs/${figure}`, chartOf(results))
  const cellsOf = ({ node, serf }: Times): string[] => [milliseconds(node), milliseconds(serf), ratio(node / serf)]
  return paragraphs(
    `![${title}](../${figure})`,
    `Every node and Serf agent runs in its own process, and the nodes use no optional features. Both clusters run at the same time on loopback, without encryption. ` +
      `After a ${durationS} s warm-up, we measure them for ${durationS} s while idle, and then for ${durationS} s with ${writesPerSecond} writes per second ` +
      `in each cluster. The processes take turns writing, which for Serf means setting a tag. The figures are CPU time per process per second, ` +
      'and the median delay until the seed has a write.',
    markdown(
      ['processes', 'at rest', 'Serf', 'ratio', 'with writes', 'Serf', 'ratio', 'delay', 'Serf', 'ratio'],
      results.map(({ size, idle, writing, arrival }) => [whole(size), ...[idle, writing, arrival].flatMap(cellsOf)]),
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
    agents.push(startAgent(i, i === 0 ? 'pipe' : 'ignore'))
  }
  const cpuMs = async (): Promise<Times> => {
    const [node, serf] = await Promise.all([costOf(nodes, durationS), costOf(agents, durationS)])
    return { node: mean(node.cpuMsPerSecond), serf: mean(serf.cpuMsPerSecond) }
  }
  const writtenMs: number[] = []
  const lastWrittenMs = new Map<string, number>()
  const serfDelaysMs = delaysLoggedBy(agents[0]!, lastWrittenMs)
  const writeInBoth = async (value: number): Promise<void> => {
    const writer = 1 + (value % (size - 1)) // the seed only reads
    writtenMs[value] = nowMs()
    lastWrittenMs.set(`n${writer}`, nowMs())
    const written = nodes[writer]!.request(value)
    sendTags(writer, { load: String(value) })
    await written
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
  const arrivalsMs = await nodes[0]!.request<(number | null)[]>('arrivals')
  const delaysMs = values.map((value) => (arrivalsMs[value] ?? Infinity) - writtenMs[value]!)
  await killProcesses()
  return { size, idle, writing, arrival: { node: median(delaysMs), serf: median(serfDelaysMs) } }
}

const nowMs = (): number => performance.timeOrigin + performance.now()

/**
 * Returns an array that keeps collecting the delays of an agent's updates. Its log only names the writer, so we assume
 * that writer's latest write, which can only favor Serf.
 */
const delaysLoggedBy = ({ child }: RunningProcess, lastWrittenMs: ReadonlyMap<string, number>): number[] => {
  const delaysMs: number[] = []
  createInterface(child.stdout!).on('line', (line) => {
    const writtenMs = lastWrittenMs.get(/EventMemberUpdate: (\S+)/.exec(line)?.[1] ?? '')
    if (writtenMs !== undefined) delaysMs.push(nowMs() - writtenMs)
  })
  return delaysMs
}

const chartOf = (results: readonly Result[]): string => {
  const runsOf = (system: keyof Times) =>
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
