import type { Command } from 'commander'
import { isLeft } from 'fp-ts/lib/Either.js'
import { parseOptions } from '../../api/options/parse.js'
import { type AddCommand, collect, integerIn, numberIn, parseAssignment, UsageError } from '../command.js'
import { summaryOf, table } from '../simulate/report.js'
import { runSimulation } from '../simulate/run.js'
import { defaultSetup, simulatedOptions, type SimulationSetup } from '../simulate/setup.js'

const description = `Runs a cluster in virtual time, over a network with your delays and losses. The same flags give the same result. It measures:
- how long a write, a new node and a crash take to reach the other nodes;
- how long both sides take to detect a split, and to recover from it;
- how often a live node is reported as failed;
- the messages, bytes and CPU time of an idle node.`

const examples = `
Examples:
  grapevine-rx simulate --nodes 300 --loss 0.05
  grapevine-rx simulate --nodes 50 --latency-ms 80 --jitter-ms 40 --repeats 10
  grapevine-rx simulate --loss 0.25 --option pauseToleranceMs=10000
  grapevine-rx simulate --nodes 300 --split-s 40 --split-share 0.1 --crashes 0`

/** Each node knows all others, so the memory grows with the square of their number. */
const maxNodes = 1000

export const simulate: AddCommand = (program, { stdout, stderr, releaseSignals }) =>
  withSimulationFlags(program.command('simulate'))
    .summary('try a configuration on a simulated cluster')
    .description(description)
    .addHelpText('after', examples)
    .action((flags: SimulationFlags) => {
      const setup = setupOf(flags)
      releaseSignals?.()
      const measures = runSimulation(setup, (phase) => stderr.isTTY === true && stderr.write(`${phase} ...\n`))
      stdout.write(flags.json ? `${JSON.stringify(summaryOf(setup, measures), null, 2)}\n` : table(setup, measures))
    })

/** The setup as the command line has it: flat, and with long times in seconds. */
type SimulationFlags = Omit<SimulationSetup, 'link' | 'options' | 'idleMs' | 'splitMs' | 'withinMs'> &
  SimulationSetup['link'] & {
    readonly latencyMs: number
    readonly jitterMs: number
    readonly durationS: number
    readonly splitS: number
    readonly withinS: number
    readonly option?: readonly string[]
    readonly json?: boolean
  }

/** Declares the flags that `setupOf` reads. */
export const withSimulationFlags = (command: Command): Command => {
  const { nodes, seed, repeats, idleMs, writes, newcomers, crashes, splitShare, withinMs, link } = defaultSetup
  const [share, delayMs, seconds] = [numberIn(0, 1), numberIn(0, 60_000), numberIn(1, 1e6)]
  return command
    .option(
      '-o, --option <name=value>',
      'an option of every node, such as tuning.roundIntervalMs=500; repeat it for several (see docs/api/grapevine-rx.md)',
      collect,
    )
    .option('--json', 'print one JSON document instead of the table')
    .optionsGroup('Simulation:')
    .option('--nodes <n>', 'nodes in the cluster', integerIn(2, maxNodes), nodes)
    .option('--seed <n>', 'seed of the random numbers', integerIn(0, 2 ** 31), seed)
    .option('--repeats <n>', 'whole runs, each with the next seed', integerIn(1, 10_000), repeats)
    .option('--duration-s <s>', 'length of the idle phase', seconds, idleMs / 1000)
    .option('--writes <n>', 'writes in each run', integerIn(0, 10_000), writes)
    .option('--newcomers <n>', 'nodes that join in each run', integerIn(0, 1000), newcomers)
    .option('--crashes <n>', 'nodes that crash in each run, at most a fifth of all', integerIn(0, 1000), crashes)
    .option('--split-s <s>', 'split the network in two for this time', numberIn(0, 1e6), 0)
    .option('--split-share <p>', 'share of the nodes on one side of the split', share, splitShare)
    .option('--input-cost-ms <ms>', 'CPU time of each message and timer, on one shared core', numberIn(0, 1000), 0)
    .option('--within-s <s>', 'time limit of each measurement', seconds, withinMs / 1000)
    .optionsGroup('Network:')
    .option('--latency-ms <ms>', 'delay of each packet', delayMs, link.latencyMs)
    .option('--jitter-ms <ms>', 'maximum additional random delay', delayMs, link.jitterMs)
    .option('--loss <p>', 'probability that a packet is lost, which delays its connection', share)
    .option('--bytes-per-second <n>', 'bandwidth of each link (default: unlimited)', numberIn(1, 1e12))
}

/** Throws a `UsageError` if an `--option` is invalid. */
export const setupOf = ({
  durationS,
  splitS,
  withinS,
  option = [],
  json: _,
  ...flags
}: SimulationFlags): SimulationSetup => {
  const { latencyMs, jitterMs, loss = 0, bytesPerSecond, ...counts } = flags
  const link = { latencyMs, jitterMs, loss, ...(bytesPerSecond === undefined ? {} : { bytesPerSecond }) }
  const times = { idleMs: durationS * 1000, splitMs: splitS * 1000, withinMs: withinS * 1000 }
  return { ...counts, ...times, link, options: optionsOf(option) }
}

/** Turns `tuning.fanout=2` into `{ tuning: { fanout: 2 } }`. */
const optionsOf = (assignments: readonly string[]): SimulationSetup['options'] => {
  let options: Record<string, unknown> = {}
  for (const [path, value] of assignments.map(parseAssignment)) {
    const [name = '', nested] = path.split(/\.(.*)/)
    options = { ...options, [name]: nested === undefined ? value : { ...(options[name] as object), [nested]: value } }
  }
  const checked = parseOptions({ cluster: 'simulation', ...options })
  if (isLeft(checked)) throw new UsageError(checked.left)
  const other = Object.keys(options).find((name) => !simulatedOptions.some((allowed) => allowed === name))
  if (other !== undefined) throw new UsageError(`--option sets only ${simulatedOptions.join(', ')}; not "${other}"`)
  return options
}
