import { parseArgs } from 'node:util'
import { type SystemName, systemNames } from './systems/system.js'

const descriptions = {
  cluster: 'a cluster on real sockets beside npm grapevine 1.0.6: start, writes, idle cost, crashes',
  detection: 'time to detect a crash and a vanished machine, by cluster size (simulated)',
  'false-failures': 'false failures under packet loss, pauses and cut links (simulated)',
  idle: 'idle processes with one node each, beside Serf agents (Linux; apt-get install serf)',
  'busy-writer': 'a node that writes 5,000 values per second',
  ownership: 'how long nodes disagree about the owners of keys (simulated)',
  messages: 'messages between Socket.IO servers beside Redis (apt-get install redis-server)',
} as const

export type Benchmark = keyof typeof descriptions
const benchmarks = Object.keys(descriptions) as Benchmark[]

export const help = `npm run bench -- [benchmarks] [options]

Runs the named benchmarks and prints their tables. Without a name it runs all of them, which takes more than an hour.

${benchmarks.map((name) => `  --${name.padEnd(16)}${descriptions[name]}`).join('\n')}

  --nodes <n>       nodes in a cluster (100; for --detection 3 to 3,000)
  --at-once <n>     start this many nodes, and the next ones when all know each other (all at once)
  --runs <n>        runs of each system (3)
  --crashes <n>     killed nodes in each run of --cluster (15; 3 for grapevine 1.0.6)
  --only <system>   ours, udp (ours over UDP) or grapevine1 (grapevine 1.0.6); may be repeated
  --quick           one short run; without a name: --cluster --busy-writer
  --age <seconds>   measure the idle cost again after this time (0)
  --write           replace the tables of these benchmarks in docs/benchmarks.md
  --profile <dir>   write CPU profiles (node --cpu-prof) of all runs there
  --help            this text

400 nodes in one process need about 20,000 file descriptors (ulimit -n).`

/** The parsed command line. */
export interface Flags {
  readonly help: boolean
  readonly benchmarks: readonly Benchmark[]
  readonly nodes: number
  /** The cluster sizes of `--detection`. */
  readonly sizes: readonly number[]
  readonly atOnce: number
  readonly runs: number
  readonly crashes: number
  readonly systems: readonly SystemName[]
  readonly quick: boolean
  readonly ageMs: number
  readonly write: boolean
  readonly profile: string | undefined
}

/** Parses the command line. Throws an error with a message for the user. */
export const parseFlags = (parameters: readonly string[]): Flags => {
  const { values } = parseArgs({
    args: [...parameters],
    options: {
      ...Object.fromEntries(benchmarks.map((name) => [name, { type: 'boolean' } as const])),
      nodes: { type: 'string' },
      'at-once': { type: 'string' },
      runs: { type: 'string' },
      crashes: { type: 'string' },
      only: { type: 'string', multiple: true, default: [] },
      quick: { type: 'boolean', default: false },
      age: { type: 'string', default: '0' },
      write: { type: 'boolean', default: false },
      profile: { type: 'string' },
      help: { type: 'boolean', default: false },
    },
  })
  const { quick, only } = values
  const named = benchmarks.filter((name) => name in values)
  const usual = quick ? (['cluster', 'busy-writer'] as const) : benchmarks
  const nodes = whole('nodes', values.nodes ?? '100', 2)
  return {
    help: values.help,
    benchmarks: named.length > 0 ? named : usual,
    nodes,
    sizes: values.nodes === undefined ? [3, 10, 30, 100, 1000, 3000] : [nodes],
    atOnce: whole('at-once', values['at-once'] ?? String(nodes), 1),
    runs: whole('runs', values.runs ?? (quick ? '1' : '3'), 1),
    crashes: whole('crashes', values.crashes ?? (quick ? '1' : '15'), 1),
    systems: only.length > 0 ? only.map(systemOf) : systemNames,
    quick,
    ageMs: whole('age', values.age, 0) * 1000,
    write: values.write,
    profile: values.profile,
  }
}

const whole = (name: string, text: string, smallest: number): number => {
  const value = Number(text)
  if (Number.isInteger(value) && value >= smallest) return value
  throw new Error(`--${name} takes a whole number from ${smallest}, not ${text}`)
}

const systemOf = (name: string): SystemName => {
  const found = systemNames.find((known) => known === name)
  if (found === undefined) throw new Error(`--only takes ${systemNames.join(', ')}; not ${name}`)
  return found
}
