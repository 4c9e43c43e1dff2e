import { setTimeout } from 'node:timers/promises'
import { forkNode, killProcesses, type RunningProcess } from '../../test/support/processes.js'
import { callerOf } from '../lib/commands.js'
import {
  digits,
  markdown,
  median,
  medianAndRange,
  paragraphs,
  progress,
  ratio,
  type Run,
  seconds,
  sum,
} from '../lib/report.js'
import type { Variant } from '../lib/systems.js'
import { startBroker } from '../messages/brokers.js'
import { catchUpMs } from './long-link.js'
import type { Commands } from './node.js'
import { type System, systems } from './systems.js'

const call = callerOf<Commands>()
const writesPerSecond = 500

/** One row of the table. */
interface Figure {
  readonly title: string
  readonly value: number
  readonly unit: string
}

/** Compares our state replication with a Redis mirror and bare sockets. */
export const run: Run = async ({ runs, quick }) => {
  const scale = quick ? 0.1 : 1
  const turns = quick ? 1 : 5 * runs
  const measurements = [steady(scale), burst(10_000 * scale), burst(100_000 * scale), catchUp(10_000 * scale)]
  const samples: (Figure & { readonly system: System })[] = []
  const names = Object.keys(systems) as System[]
  for (let turn = 0; turn < turns; turn++) {
    for (const measure of measurements) {
      for (const system of names) {
        const figures = await measure(await startCluster(system))
        await killProcesses()
        progress(
          `${system}: ${figures.map(({ title, value, unit }) => `${title}: ${digits(value)} ${unit}`).join('; ')}`,
        )
        samples.push(...figures.map((figure) => ({ ...figure, system })))
      }
    }
  }
  const rows = [...new Map(samples.map((figure) => [figure.title, figure])).values()]
  const cells = ({ title, unit }: Figure): string[] => {
    const valuesOf = (system: System) =>
      samples.filter((one) => one.title === title && one.system === system).map(({ value }) => value)
    const ratioOf = (system: System) => ratio(median(valuesOf(system)) / median(valuesOf('Redis')))
    return [
      ...names.map((system) => medianAndRange(valuesOf(system), unit)),
      ratioOf('grapevine-rx'),
      ratioOf('bare sockets'),
    ]
  }
  const entries = 30_000 * scale
  return paragraphs(
    'Three nodes run in separate processes on loopback, with values of about 100 bytes. CPU time covers all processes, including the Redis ' +
      `server. Each cell shows the median and range of ${turns} interleaved runs.`,
    markdown(
      ['', ...names, 'grapevine-rx / Redis', 'bare sockets / Redis'],
      rows.map((row) => [row.title, ...cells(row)]),
    ),
    `With an 80 ms round-trip time, catching up with ${count(entries)} entries takes ${seconds(catchUpMs({ entries, roundTripMs: 80 }))} in virtual time.`,
  )
}

/** Measures the duration and CPU time of one burst of writes in a three-node cluster built from the given checkout. */
export const measureBurst = async (variant: Variant, keys: number): Promise<Figure[]> => {
  const figures = await burst(keys)(await startCluster('grapevine-rx', variant))
  await killProcesses()
  return figures
}

type Cluster = Awaited<ReturnType<typeof startCluster>>
type Measure = (cluster: Cluster) => Promise<Figure[]>

const startCluster = async (system: System, variant: Variant = {}) => {
  const redis = system === 'Redis' ? await startBroker('redis-server') : undefined
  const ports: number[] = []
  const startProcess = () => forkNode(new URL('node.js', import.meta.url), [], forkOptions)
  const create = (node: RunningProcess) => call(node, 'create', system, { variant, ports, redisPort: redis?.port ?? 0 })
  const nodes = Array.from({ length: 3 }, startProcess)
  for (const node of nodes) {
    await create(node)
    ports.push(await call(node, 'join'))
  }
  await setTimeout(1000)
  return {
    nodes,
    writer: nodes[0]!,
    readers: nodes.slice(1),
    cpuMs: async () => sum(await Promise.all(nodes.map((node) => call(node, 'cpuMs')))) + (redis?.cpuMs() ?? 0),
    /** Starts another node, without joining it to the cluster yet. */
    async prepareNode() {
      const node = startProcess()
      await create(node)
      return node
    },
  }
}

const forkOptions = { nodeOptions: [...process.execArgv, '--expose-gc'] }
const count = (value: number): string => value.toLocaleString('en')

/** Measures one node setting `keys` new keys in a tight loop. */
const burst =
  (keys: number): Measure =>
  async ({ writer, readers, cpuMs }) => {
    const cpuBeforeMs = await cpuMs()
    const visible = Promise.all(readers.map((reader) => call(reader, 'until', keys)))
    const [endsMs, startMs] = await Promise.all([visible, call(writer, 'burst', keys)])
    await setTimeout(30)
    return [
      { title: `${count(keys)} writes until visible everywhere`, value: Math.max(...endsMs) - startMs, unit: 'ms' },
      { title: `CPU for ${count(keys)} writes`, value: (await cpuMs()) - cpuBeforeMs, unit: 'ms' },
    ]
  }

/** Measures a new node joining a cluster in which every node has `keys` keys. */
const catchUp =
  (keys: number): Measure =>
  async ({ nodes, prepareNode }) => {
    const entries = keys * nodes.length
    await Promise.all(nodes.map((node) => call(node, 'burst', keys)))
    await Promise.all(nodes.map((node) => call(node, 'until', entries - keys)))
    const newcomer = await prepareNode()
    await setTimeout(500)
    const heapBefore = await call(newcomer, 'heapBytes')
    const ms = await call(newcomer, 'catchUp', entries)
    await setTimeout(30)
    const heapBytes = (await call(newcomer, 'heapBytes')) - heapBefore
    return [
      { title: `catching up with ${count(entries)} entries`, value: ms, unit: 'ms' },
      { title: 'heap per entry', value: heapBytes / entries, unit: 'B' },
    ]
  }

/**
 * Measures one node writing to 5,000 keys at a constant rate (for 6 s, after a 4 s warm-up), then making isolated
 * writes.
 */
const steady =
  (scale: number): Measure =>
  async ({ writer, readers, cpuMs }) => {
    const takeLatencyMs = async () =>
      median((await Promise.all(readers.map((reader) => call(reader, 'takeLatenciesMs')))).flat())
    const write = (writes: number) =>
      call(writer, 'writeSteadily', writes, writesPerSecond, 5000).then(() => setTimeout(300))
    const writes = Math.round(6 * scale * writesPerSecond)
    await takeLatencyMs()
    await write(Math.round(4 * scale * writesPerSecond))
    await takeLatencyMs()
    const cpuBeforeMs = await cpuMs()
    await write(writes)
    const usedMs = (await cpuMs()) - cpuBeforeMs
    const steadyMs = await takeLatencyMs()
    await call(writer, 'writeSteadily', Math.round(25 * scale), 7, 1)
    return [
      { title: `latency at ${writesPerSecond} writes a second`, value: steadyMs, unit: 'ms' },
      { title: 'CPU per write at that rate', value: (1000 * usedMs) / writes, unit: 'µs' },
      { title: 'latency of a single write', value: await takeLatencyMs(), unit: 'ms' },
    ]
  }
