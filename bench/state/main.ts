import { type ChildProcess, fork, type ForkOptions } from 'node:child_process'
import { setTimeout } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { digits, markdown, median, paragraphs, progress, ratio, type Run, sum } from '../lib/report.js'
import type { Variant } from '../lib/systems.js'
import { startBroker } from '../messages/brokers.js'
import { callerOf, stopProcesses, track } from '../messages/processes.js'
import type { Commands } from './node.js'
import { type System, systems } from './systems.js'

const call = callerOf<Commands>()
const writesPerSecond = 500

/** One row of the table. It is compared with Redis, unless it names another baseline. */
interface Figure {
  readonly title: string
  readonly value: number
  readonly unit: string
  readonly baseline?: System
}

/** Replicated state beside a Redis mirror and bare sockets. */
export const run: Run = async ({ runs, quick }) => {
  const scale = quick ? 0.1 : 1
  const measurements = [
    { nodes: 3, measure: burst(10_000 * scale) },
    { nodes: 3, measure: burst(100_000 * scale) },
    { nodes: 3, measure: catchUp(10_000 * scale) },
    { nodes: 3, measure: steadyAndSingle(scale) },
    { nodes: 5, measure: steady(scale) },
  ]
  const samples: (Figure & { readonly system: System })[] = []
  const names = Object.keys(systems) as System[]
  for (let turn = 0; turn < runs; turn++) {
    for (const { nodes, measure } of measurements) {
      for (const system of names) {
        const figures = await measure(await startCluster(system, nodes))
        stopProcesses()
        progress(
          `${system}: ${figures.map(({ title, value, unit }) => `${title}: ${digits(value)} ${unit}`).join('; ')}`,
        )
        samples.push(...figures.map((figure) => ({ ...figure, system })))
      }
    }
  }
  const rows = [...new Map(samples.map((figure) => [figure.title, figure])).values()]
  const cells = ({ title, unit, baseline = 'Redis' }: Figure): string[] => {
    const typical = (system: System) =>
      median(samples.filter((one) => one.title === title && one.system === system).map(({ value }) => value))
    return names.map((system) => {
      const value = typical(system)
      if (Number.isNaN(value)) return ''
      return `${digits(value)} ${unit}${system === baseline ? '' : ` (${ratio(value / typical(baseline))})`}`
    })
  }
  return paragraphs(
    'Each node runs in its own process on loopback, and a value has about 100 bytes. There are three nodes, unless a row says ' +
      'otherwise. CPU is that of all processes, the Redis server included. Each row is compared with the cell that has no brackets. ' +
      (runs === 1 ? 'Each figure is one sample.' : `The figures are medians of ${runs} samples.`),
    markdown(
      ['', ...names],
      rows.map((row) => [row.title, ...cells(row)]),
    ),
  )
}

/** The time and the CPU of one burst among three nodes of a checkout. */
export const measureBurst = async (variant: Variant, keys: number): Promise<Figure[]> => {
  const figures = await burst(keys)(await startCluster('grapevine-rx', 3, variant))
  stopProcesses()
  return figures
}

type Cluster = Awaited<ReturnType<typeof startCluster>>
type Measure = (cluster: Cluster) => Promise<Figure[]>

const startCluster = async (system: System, size: number, variant: Variant = {}) => {
  const redis = system === 'Redis' ? await startBroker('redis-server') : undefined
  const ports: number[] = []
  const startProcess = () => track(fork(fileURLToPath(new URL('node.js', import.meta.url)), forkOptions))
  const create = (node: ChildProcess) => call(node, 'create', system, { variant, ports, redisPort: redis?.port ?? 0 })
  const nodes = Array.from({ length: size }, startProcess)
  for (const node of nodes) {
    await create(node)
    ports.push(await call(node, 'join'))
  }
  await setTimeout(1000)
  const total = async (command: 'cpuMs' | 'sentBytes') =>
    sum(await Promise.all(nodes.map((node) => call(node, command))))
  return {
    nodes,
    writer: nodes[0]!,
    readers: nodes.slice(1),
    cpuMs: async () => (await total('cpuMs')) + (redis?.cpuMs() ?? 0),
    sentBytes: () => total('sentBytes'),
    /** Starts a further node, which does not join yet. */
    async prepareNode() {
      const node = startProcess()
      await create(node)
      return node
    },
  }
}

/** The advanced serialization keeps `NaN`. */
const forkOptions = { execArgv: [...process.execArgv, '--expose-gc'], serialization: 'advanced' } satisfies ForkOptions
const count = (value: number): string => value.toLocaleString('en')

/** One node sets new keys in one loop. */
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

/** Every node has so many keys, and a new one joins. */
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
      { title: 'heap for an entry', value: heapBytes / entries, unit: 'B', baseline: 'bare sockets' },
    ]
  }

/** One node writes at a constant rate over 5,000 keys: 4 s to warm up, and then 6 s. */
const steady =
  (scale: number): Measure =>
  async ({ nodes, writer, cpuMs, sentBytes }) => {
    const write = (writes: number) =>
      call(writer, 'writeSteadily', writes, writesPerSecond, 5000).then(() => setTimeout(300))
    const writes = Math.round(6 * scale * writesPerSecond)
    await write(Math.round(4 * scale * writesPerSecond))
    const before = { cpuMs: await cpuMs(), bytes: await sentBytes() }
    await write(writes)
    const used = { cpuMs: (await cpuMs()) - before.cpuMs, bytes: (await sentBytes()) - before.bytes }
    const load = `at ${writesPerSecond} a second, ${nodes.length} nodes`
    return [
      { title: `CPU for a write ${load}`, value: (1000 * used.cpuMs) / writes, unit: 'µs' },
      { title: `bytes for a write ${load}`, value: used.bytes / writes, unit: 'B', baseline: 'bare sockets' },
    ]
  }

/** The same, followed by single writes. */
const steadyAndSingle =
  (scale: number): Measure =>
  async (cluster) => {
    const { writer, readers } = cluster
    const takeLatenciesMs = async () =>
      (await Promise.all(readers.map((reader) => call(reader, 'takeLatenciesMs')))).flat()
    await takeLatenciesMs()
    const figures = await steady(scale)(cluster)
    await takeLatenciesMs()
    await call(writer, 'writeSteadily', Math.round(25 * scale), 7, 1)
    return [
      { title: 'median latency of a single write', value: median(await takeLatenciesMs()), unit: 'ms' },
      ...figures,
    ]
  }
