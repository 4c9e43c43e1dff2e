import { isLeft } from 'fp-ts/lib/Either.js'
import { parseOptions } from '../../../gossip/node/options/parse.js'
import { type AddCommand, collect, integerIn, numberIn, parseAssignment, UsageError } from '../command.js'
import {
  defaultSetup,
  type Measures,
  quantile,
  runSimulation,
  simulatedOptions,
  type SimulationSetup,
  timeLabels,
  type TimeName,
} from '../simulation.js'
import { columns, jsonText } from '../text.js'

const description = `Runs a cluster in virtual time, with the latency and packet loss you specify. The same flags give the same result. It measures:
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

/** Every node tracks every other node, so memory use grows quadratically. */
const maxNodes = 1000

export const simulate: AddCommand = (program, { stdout, stderr, releaseSignals }) => {
  const { nodes, seed, repeats, durationS, writes, newcomers, crashes, splitShare, withinS, latencyMs, jitterMs } =
    defaultSetup
  const share = numberIn(0, 1)
  const delayMs = numberIn(0, 60_000)
  const seconds = numberIn(1, 1e6)
  return program
    .command('simulate')
    .summary('try a configuration on a simulated cluster')
    .description(description)
    .addHelpText('after', examples)
    .option(
      '-o, --option <name=value>',
      'set an option on every node, such as tuning.roundIntervalMs=500 (repeatable; see docs/reference/api.md)',
      collect,
    )
    .option('--json', 'print one JSON document instead of the table')
    .optionsGroup('Simulation:')
    .option('--nodes <n>', 'nodes in the cluster', integerIn(2, maxNodes), nodes)
    .option('--seed <n>', 'random seed', integerIn(0, 2 ** 31), seed)
    .option('--repeats <n>', 'number of runs, using consecutive seeds', integerIn(1, 10_000), repeats)
    .option('--duration-s <s>', 'length of the idle phase', seconds, durationS)
    .option('--writes <n>', 'writes in each run', integerIn(0, 10_000), writes)
    .option('--newcomers <n>', 'nodes that join in each run', integerIn(0, 1000), newcomers)
    .option(
      '--crashes <n>',
      'nodes that crash in each run; the limit is a fifth of --nodes, rounded up',
      integerIn(0, 1000),
      crashes,
    )
    .option('--split-s <s>', 'split the network in two for this long', numberIn(0, 1e6), 0)
    .option('--split-share <p>', 'fraction of nodes on one side of the split', share, splitShare)
    .option('--input-cost-ms <ms>', 'CPU time per message or timer; all nodes share one core', numberIn(0, 1000), 0)
    .option('--within-s <s>', 'time limit per measurement', seconds, withinS)
    .optionsGroup('Network:')
    .option('--latency-ms <ms>', 'delay of each packet', delayMs, latencyMs)
    .option('--jitter-ms <ms>', 'maximum additional random delay', delayMs, jitterMs)
    .option('--loss <p>', 'packet loss probability; each lost packet stalls its connection', share)
    .option('--bytes-per-second <n>', 'bandwidth of each link (default: unlimited)', numberIn(1, 1e12))
    .action(({ option, json, ...flags }: Partial<SimulationSetup> & { option?: string[]; json?: boolean }) => {
      const setup = { ...defaultSetup, ...flags, options: optionsOf(option) }
      releaseSignals?.()
      const measures = runSimulation(setup, (phase) => {
        if (stderr.isTTY === true) stderr.write(`${phase} ...\n`)
      })
      stdout.write(`${json ? jsonText(documentOf(setup, measures)) : tableOf(setup, measures)}\n`)
    })
}

/** Turns `tuning.fanout=2` into `{ tuning: { fanout: 2 } }`. Throws a `UsageError` for an invalid option. */
export const optionsOf = (assignments: readonly string[] = []): SimulationSetup['options'] => {
  let options: Record<string, unknown> = {}
  for (const { key: path, value } of assignments.map(parseAssignment)) {
    const [name = '', nested] = path.split(/\.(.*)/)
    options = { ...options, [name]: nested === undefined ? value : { ...(options[name] as object), [nested]: value } }
  }
  const checked = parseOptions({ cluster: 'simulation', ...options })
  if (isLeft(checked)) throw new UsageError(checked.left)
  const other = Object.keys(options).find((name) => !simulatedOptions.some((allowed) => allowed === name))
  if (other !== undefined)
    throw new UsageError(`--option cannot set "${other}"; use one of ${simulatedOptions.join(', ')}`)
  return options
}

/** Summarizes each timing that has samples. */
const summariesOf = ({ times }: Pick<Measures, 'times'>) =>
  (Object.keys(times) as TimeName[]).flatMap((name) => {
    const samples = times[name]
    const summary = { min: quantile(samples, 0), median: quantile(samples, 0.5), max: quantile(samples, 1) }
    return samples.length === 0 ? [] : [{ name, ...summary, samples: samples.length }]
  })

/** Builds the JSON report, omitting CPU time to keep it deterministic. `Infinity` is serialized as `null`. */
const documentOf = (setup: SimulationSetup, { idleCpuMsPerNodeSecond: _, ...measures }: Measures) => ({
  setup,
  ...measures,
  times: Object.fromEntries(summariesOf(measures).map(({ name, ...summary }) => [name, summary])),
  falseFailuresPerNodeHour: measures.falseFailures / measures.nodeHours,
})

const tableOf = (setup: SimulationSetup, measures: Measures): string => {
  const { idle, falseFailures, nodeHours, rumorBytesPerNodeAndWrite, largestMessageBytes } = measures
  const times = summariesOf(measures).map(({ name, min, median, max, samples }) => {
    return [timeLabels[name], ...[min, median, max].map(inSeconds), String(samples)]
  })
  // With zero failures, the rule of three gives a 95% upper confidence bound.
  const rate = falseFailures === 0 ? `0 (below ${brief(3 / nodeHours)})` : brief(falseFailures / nodeHours)
  const counts = [
    ['false failures per node-hour', rate, `${falseFailures} in ${brief(nodeHours)} node-hours`],
    ['messages per node-second', brief(idle.messagesPerNodeSecond), `idle, for ${brief(setup.durationS)} s`],
    ['bytes per node-second', brief(idle.bytesPerNodeSecond), 'idle'],
    ['CPU per node-second', `${brief(measures.idleCpuMsPerNodeSecond)} ms`, 'idle, simulator included'],
    setup.inputCostMs > 0 && ['utilization of the shared core', brief(idle.coreShare), 'idle'],
    setup.writes > 0 && ['rumor bytes per node per write', brief(rumorBytesPerNodeAndWrite), ''],
    ['largest message, bytes', brief(idle.largestMessageBytes), `idle; ${brief(largestMessageBytes)} in the whole run`],
  ].filter((row) => row !== false)
  const timeLines = columns([['', 'min', 'median', 'max', 'samples'], ...times], { rightAligned: [1, 2, 3, 4] })
  return [describeSetup(setup), '', ...timeLines, '', ...columns(counts, { rightAligned: [1] })].join('\n')
}

/** Describes the setup in one line. Default options are left out. */
export const describeSetup = (setup: SimulationSetup): string => {
  const { jitterMs, bytesPerSecond, inputCostMs, options, seed, repeats, splitS, splitShare } = setup
  const sides = splitShare === defaultSetup.splitShare ? '' : ` into ${brief(100 * splitShare)} % and the rest`
  const parts = [
    `${setup.nodes} nodes, ${setup.latencyMs} ms latency`,
    jitterMs > 0 && `${jitterMs} ms jitter`,
    `${brief(100 * setup.loss)} % loss`,
    bytesPerSecond < Infinity && `${bytesPerSecond} bytes/s`,
    inputCostMs > 0 && `${inputCostMs} ms per input`,
    ...Object.entries(options).map(([name, value]) => `${name} ${JSON.stringify(value)}`),
    repeats === 1 ? `seed ${seed}` : `seeds ${seed} to ${seed + repeats - 1}`,
    splitS > 0 && `split for ${splitS} s${sides}`,
  ]
  return parts.filter((part) => part !== false).join(', ')
}

const inSeconds = (ms: number): string => (ms === Infinity ? 'timed out' : `${(ms / 1000).toFixed(2)} s`)

/** Rounds to a whole number, or to three significant digits if that is more precise. */
const brief = (value: number): string =>
  value >= 1000 ? Math.round(value).toLocaleString('en') : String(Number(value.toPrecision(3)))
