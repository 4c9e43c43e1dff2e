// Usage: node scripts/run-bundled.mjs test/system/fault-simulation/contact/main.ts KIND[:NODES] ... [--from N] [--seeds N]
// Runs more histories than CI does and prints the smallest margin, or with the kind `cost`, counts a watcher's messages.
import { parseArgs } from 'node:util'
import { type HistoryKind, seedsUpTo, violationsIn } from './histories.js'
import { World } from './world.js'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { from: { type: 'string', default: '1' }, seeds: { type: 'string', default: '100' } },
})
const seeds = seedsUpTo(Number(values.seeds)).map((seed) => seed + Number(values.from) - 1)

const costOf = async (size: number): Promise<string> => {
  const world = new World(1)
  const { cluster } = world
  for (let i = 0; i < size; i++) await world.start()
  const rate = (): string => {
    cluster.advanceBy(30_000)
    const { messages, bytes } = cluster.network.traffic
    cluster.advanceBy(20_000)
    const perNode = (count: number): string => (count / size / 20).toFixed(1)
    const { traffic } = cluster.network
    return `${perNode(traffic.messages - messages)} messages and ${perNode((traffic.bytes - bytes) / 1000)} kB`
  }
  const before = rate()
  world.watch(world.members)
  return `${rate()} per node and second, instead of ${before}`
}

const search = async (kind: HistoryKind, size: number | undefined): Promise<string> => {
  let leastMs = Infinity
  const onMargin = (ms: number): void => {
    leastMs = Math.min(leastMs, ms)
  }
  const violations = await violationsIn(kind, seeds, { onMargin, ...(size !== undefined && { size }) })
  if (violations.length > 0) process.exitCode = 1
  const margin = leastMs < Infinity ? `, smallest margin ${Math.round(leastMs)} ms` : ''
  return [`${seeds.length} histories${margin}`, ...violations].join('\n')
}

for (const job of positionals) {
  const [kind, nodes] = job.split(':')
  const size = nodes === undefined ? undefined : Number(nodes)
  console.log(`${job}: ${await (kind === 'cost' ? costOf(size ?? 5) : search(kind as HistoryKind, size))}`)
}
