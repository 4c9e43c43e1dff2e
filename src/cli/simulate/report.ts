import { columns } from '../text.js'
import { coreShare, type Measures, median, quantile, type Sample, sampledMeasures, timeLabels } from './measures.js'
import { describeSetup, type SimulationSetup } from './setup.js'

/** The results as a table. */
export const table = (setup: SimulationSetup, measures: Measures): string => {
  const times = sampledMeasures
    .filter((measure) => measures[measure].length > 0)
    .map((measure) => {
      const samples = measures[measure]
      const shown = [quantile(samples, 0), median(samples), quantile(samples, 1)].map(seconds)
      return [timeLabels[measure], ...shown, String(samples.length)]
    })
  const rows = [['', 'min', 'median', 'max', 'samples'], ...times]
  return [
    describeSetup(setup),
    '',
    ...columns(rows, { rightAligned: [1, 2, 3, 4] }),
    '',
    ...columns(counts(setup, measures), { rightAligned: [1] }),
    '',
  ].join('\n')
}

const counts = (setup: SimulationSetup, measures: Measures): string[][] => {
  const { idleBytes, idleMessages, idleNodeSeconds, idleLargestBytes, largestBytes } = measures
  const { falseFailures, nodeHours, rumorBytes, rumorNodeWrites } = measures
  // Without any failure, the rule of three gives the upper bound with 95 % confidence.
  const rate = falseFailures === 0 ? `0 (below ${brief(3 / nodeHours)})` : brief(falseFailures / nodeHours)
  return [
    ['false failures per node-hour', rate, `${falseFailures} in ${brief(nodeHours)} node-hours`],
    ['messages per node-second', brief(idleMessages / idleNodeSeconds), `idle, for ${brief(setup.idleMs / 1000)} s`],
    ['bytes per node-second', thousands(idleBytes / idleNodeSeconds), 'idle'],
    ['CPU per node-second', `${brief(measures.idleCpuMs / idleNodeSeconds)} ms`, 'idle, simulator included'],
    ...(setup.inputCostMs === 0 ? [] : [['utilization of the shared core', brief(coreShare(setup, measures)), 'idle']]),
    ...(rumorNodeWrites === 0
      ? []
      : [['bytes of rumors per node and write', thousands(rumorBytes / rumorNodeWrites), '']]),
    ['largest message, bytes', thousands(idleLargestBytes), `idle; ${thousands(largestBytes)} in the whole run`],
  ]
}

const seconds = (ms: Sample): string => (ms === undefined ? 'not in time' : `${(ms / 1000).toFixed(2)} s`)

/** Rounds to three significant digits. */
const brief = (value: number): string => (value >= 1000 ? thousands(value) : String(Number(value.toPrecision(3))))

const thousands = (value: number): string => Math.round(value).toLocaleString('en')

/** The document that `--json` prints. */
export const summaryOf = (setup: SimulationSetup, measures: Measures) => ({
  setup,
  times: Object.fromEntries(sampledMeasures.map((name) => [name, timeSummary(measures[name])])),
  rumorBytesPerNodeAndWrite: measures.rumorNodeWrites === 0 ? null : measures.rumorBytes / measures.rumorNodeWrites,
  falseFailures: measures.falseFailures,
  nodeHours: measures.nodeHours,
  falseFailuresPerNodeHour: measures.falseFailures / measures.nodeHours,
  idle: {
    messagesPerNodeSecond: measures.idleMessages / measures.idleNodeSeconds,
    bytesPerNodeSecond: measures.idleBytes / measures.idleNodeSeconds,
    largestMessageBytes: measures.idleLargestBytes,
    coreShare: coreShare(setup, measures),
  },
  largestMessageBytes: measures.largestBytes,
})

/** The samples of one time, in milliseconds. `null` stands for a timeout. */
const timeSummary = (samples: readonly Sample[]) => ({
  samples: samples.length,
  min: quantile(samples, 0) ?? null,
  median: median(samples) ?? null,
  max: quantile(samples, 1) ?? null,
})
