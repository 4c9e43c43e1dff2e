import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Command, Option } from 'commander'
import { execaSync } from 'execa'
import { integerIn } from '../src/tools/cli/command.js'
import { clusterKinds, paragraphs, type Run, type RunOptions } from './lib/report.js'
import { currentOrigin, type Origin, withResult, writeMeasurement } from './measurements/page.js'

interface Benchmark {
  readonly description: string
  /** For a benchmark that draws an illustration, the page that `--write` updates instead of the measurements. */
  readonly illustrates?: string
  /** Whether the benchmark loads the built package from `dist`, as a user would. */
  readonly needsBuild?: boolean
  readonly load: () => Promise<{ readonly run: Run }>
}

/**
 * All benchmarks, by name. To add one, export `run` from `bench/NAME/main.ts`, list it here, and describe its method in
 * docs/reference/measurements.md, followed by the markers `<!-- NAME -->` and `<!-- end -->`. `--write` puts the main
 * figures between them, as selected in `measurements/excerpts.ts`.
 */
export const benchmarks: Readonly<Record<string, Benchmark>> = {
  cluster: {
    description: 'startup, writes, idle cost and crash detection, compared with grapevine 1.0.6',
    needsBuild: true,
    load: () => import('./cluster/main.js'),
  },
  idle: {
    description: "an idle process's CPU and memory usage, compared with Serf if installed (Linux)",
    needsBuild: true,
    load: () => import('./idle/main.js'),
  },
  writer: {
    description: 'a node that writes thousands of values per second',
    needsBuild: true,
    load: () => import('./writer/main.js'),
  },
  state: {
    description: 'bursts, latency, CPU and catch-up time, compared with a Redis mirror (needs redis-server)',
    needsBuild: true,
    load: () => import('./state/main.js'),
  },
  leases: {
    description:
      'CPU when every process renews leases, compared with Redis and Serf (Linux, needs redis-server and serf)',
    needsBuild: true,
    load: () => import('./leases/main.js'),
  },
  host: {
    description: 'stalls, heap and HTTP response times with 100,000 entries (needs redis-server)',
    needsBuild: true,
    load: () => import('./host/main.js'),
  },
  'shared-map': {
    description: 'confirmed writes, loading a large map on a new node, and losing the node that wrote it',
    needsBuild: true,
    load: () => import('./shared-map/main.js'),
  },
  subscribers: {
    description: 'CPU and heap per subscriber of a key family and of updates$',
    needsBuild: true,
    load: () => import('./subscribers/main.js'),
  },
  members: {
    description: 'CPU per write for a values$ subscriber, when 200 members publish the same key',
    needsBuild: true,
    load: () => import('./members/main.js'),
  },
  calls: {
    description: 'CPU per set and send, and for concurrent paced sends and streams compared with sequential ones',
    needsBuild: true,
    load: () => import('./calls/main.js'),
  },
  import: {
    description: "CPU time to import the package, compared with RxJS's",
    needsBuild: true,
    load: () => import('./import/main.js'),
  },
  jest: {
    description: "a marble test and a simulated hour, under Jest's default configuration and in plain Node",
    needsBuild: true,
    load: () => import('./jest/main.js'),
  },
  pages: {
    description: 'one server streaming to many browser clients, compared with plain writes and a Socket.IO broadcast',
    needsBuild: true,
    load: () => import('./pages/main.js'),
  },
  restart: {
    description: 'restarts under node --watch, tsx watch and nest start --watch (Linux, needs postgresql)',
    needsBuild: true,
    load: () => import('./restart/main.js'),
  },
  'rate-limit': {
    description: 'a rate-limited Express app, compared with rate-limit-redis (Linux, needs redis-server)',
    load: () => import('./rate-limit/main.js'),
  },
  security: {
    description: 'the cost of encryption (Linux)',
    needsBuild: true,
    load: () => import('./security/main.js'),
  },
  messages: {
    description: 'requests, streams and interruptions, compared with NATS (needs nats-server)',
    load: () => import('./messages/main.js'),
  },
  'socket-io': {
    description: 'the Socket.IO adapter, compared with Redis (needs redis-server)',
    load: () => import('./messages/socket-io.js'),
  },
  nestjs: {
    description: "the microservice transport, compared with Nest's NATS and TCP transports (needs nats-server)",
    load: () => import('./messages/nestjs.js'),
  },
  'socket-io-rooms': {
    description:
      'routing by room across eight Socket.IO servers, compared with the Redis sharded adapter (needs redis-server 7)',
    load: () => import('./messages/socket-io-rooms.js'),
  },
  scale: {
    description: 'traffic, cold start, detection times and false failures by cluster size (simulated)',
    needsBuild: true,
    load: () => import('./scale/main.js'),
  },
  growth: {
    description:
      'a cold start, a deploy and a lost machine with up to 1,000 nodes; fails on a false failure, a lost write or an exceeded limit',
    load: () => import('./growth/main.js'),
  },
  'large-cluster': {
    description:
      '100 nodes on real sockets going through a cold start, writes, crashes and replacements, compared with Serf (Linux, needs serf)',
    needsBuild: true,
    load: async () => ({ run: (await import('./cluster/large.js')).runWithSerf }),
  },
  'slow-clocks': {
    description: 'like --large-cluster, but with 300 nodes on slowed-down clocks and no Serf comparison (Linux)',
    needsBuild: true,
    load: async () => ({ run: (await import('./cluster/large.js')).runWithSlowClocks }),
  },
  serf: {
    description: 'CPU by cluster size, while idle and while writing, compared with Serf (Linux, needs serf)',
    needsBuild: true,
    load: () => import('./serf/main.js'),
  },
  detection: {
    description: 'pauses, cut links, and partitions that heal (simulated)',
    load: () => import('./detection/main.js'),
  },
  ownership: {
    description: 'how long nodes disagree about key ownership (simulated)',
    load: () => import('./ownership/main.js'),
  },
  charts: {
    description: 'times and traffic by cluster size and packet loss (simulated)',
    load: () => import('./charts/main.js'),
  },
  phi: {
    description: "a chart of a peer's phi as it crashes, pauses or hangs (simulated)",
    illustrates: 'docs/concepts/gossip-and-phi.md',
    load: () => import('./phi/main.js'),
  },
  streams: {
    description: "a marble diagram of a node's streams (simulated)",
    illustrates: 'docs/concepts/gossip-and-phi.md',
    load: () => import('./streams/main.js'),
  },
}

/** The benchmarks that can compare this checkout with a `--baseline`. */
const comparable = ['scale', 'host', 'shared-map', 'subscribers', 'members', 'calls', 'import', 'jest', 'pages']

interface Flags extends RunOptions {
  readonly build: boolean
}

/** Parses the command line, and returns the flags plus the names of the selected benchmarks. */
export const parseFlags = (argv: readonly string[], program = new Command('npm run bench --')) => {
  program
    .description(
      "Runs the named benchmarks, or all of them by default. Use a quiet machine for those that aren't simulated.",
    )
    .addOption(new Option('--write', 'replace the results in docs/').default(false).conflicts(['quick', 'keys']))
    .option('--quick', 'do a short run, just to check that a benchmark works', false)
    .option('--runs <n>', 'multiply the number of samples by n', integerIn(1, 100), 1)
    .option('--no-build', 'skip the build and use the existing dist/')
    .optionsGroup('Benchmarks:')
  for (const [name, { description }] of Object.entries(benchmarks)) program.option(`--${name}`, description)
  program
    .optionsGroup('Comparisons:')
    .addOption(
      new Option(
        '--baseline <folder>',
        `compare with another built checkout, using real processes (Linux) unless combined with one of ${comparable.map((name) => `--${name}`).join(', ')}`,
      ).conflicts('write'),
    )
    .option('--nodes <list>', 'the cluster sizes for --scale, --growth and --serf, such as 10,100', (list) =>
      list.split(',').map(integerIn(2, 1000)),
    )
    .option('--keys', 'enable encryption for --scale')
    .addOption(
      new Option(
        '--clusters <kinds...>',
        'which clusters --growth runs: the simulated core, a simulation with every feature, or real processes (Linux, needs postgresql)',
      ).choices(clusterKinds),
    )
  const flags = program.parse(argv, { from: 'user' }).opts<Flags>()
  const all = Object.keys(benchmarks)
  const named = all.filter((name) => argv.includes(`--${name}`))
  return { ...flags, names: named.length > 0 || flags.baseline !== undefined ? named : all }
}

const writeResult = (name: string, report: string, runs: number, origin: Required<Origin>): void => {
  const command = `npm run bench -- --${name}${runs === 1 ? '' : ` --runs ${runs}`}`
  const page = benchmarks[name]!.illustrates
  if (page === undefined) return writeMeasurement({ name, report, command, origin })
  const source = `Drawn by \`${command}\` on ${origin.date}.`
  writeFileSync(page, withResult(readFileSync(page, 'utf8'), name, paragraphs(report, source)))
}

/** Runs the selected benchmarks, printing results to stdout and progress to stderr. */
export const main = async (argv: readonly string[]): Promise<void> => {
  const { names, build, ...options } = parseFlags(argv)
  const { baseline } = options
  const origin = options.write ? currentOrigin() : undefined
  if (baseline !== undefined && !existsSync(join(baseline, 'dist')))
    throw new Error(`${baseline} is not built: run "npm run build" there`)
  if (build && (baseline !== undefined || names.some((name) => benchmarks[name]!.needsBuild))) {
    console.error('building the package')
    execaSync(process.execPath, ['scripts/build.mjs'])
  }
  if (baseline !== undefined && !names.some((name) => comparable.includes(name))) {
    const { compareWith } = await import('./baseline/main.js')
    await print('baseline', () => compareWith(baseline, options))
  }
  for (const name of names) {
    const report = await print(name, async () => (await benchmarks[name]!.load()).run(options))
    if (origin !== undefined) writeResult(name, report, options.runs, origin)
  }
}

const print = async (name: string, measure: () => Promise<string>): Promise<string> => {
  console.error(name)
  const startMs = performance.now()
  const result = await measure()
  console.log(`\n${result}\n`)
  console.error(`${name} took ${Math.round((performance.now() - startMs) / 1000)} s`)
  return result
}
