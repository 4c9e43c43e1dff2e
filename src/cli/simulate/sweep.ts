import { falseFailureRate, type Measures, median, type Sample } from './measures.js'
import type { SimulationSetup } from './setup.js'
import { simulate, type SimulationControl } from './simulate.js'

/** The median times at one cluster size, in milliseconds. */
export interface SizePoint {
  readonly nodes: number
  readonly writeHalfMs: Sample
  readonly writeAllMs: Sample
  readonly newPeerAllMs: Sample
  readonly deathMedianMs: Sample
  readonly deathAllMs: Sample
}

/** Detection times and false failures at one phi threshold. */
export interface PhiPoint {
  readonly distribution: 'normal' | 'exponential'
  readonly suspectPhi: number
  readonly deathMedianMs: Sample
  readonly deathAllMs: Sample
  readonly falseFailures: number
  readonly nodeHours: number
  readonly falseFailuresPerNodeHour: number
}

/** Curves over cluster sizes, and over phi thresholds at one size. */
export interface Curves {
  readonly sizes: readonly SizePoint[]
  readonly phi: readonly PhiPoint[]
  readonly phiNodes: number
}

const distributions = ['normal', 'exponential'] as const
/** Detection hardly depends on the size above this many nodes, and the cost of watching grows with its square. */
const maxPhiNodes = 100
/** Traffic is not drawn, so a short rest will do: long enough for the detector to know its peers. */
const restOfSizesMs = 10_000
/** Small clusters are run several times, so that there is something to take a median of. */
const nodesPerPoint = 60

/** Measures at each size and each threshold. `known`: what was measured of the setup itself. */
export const sweep = async (
  setup: SimulationSetup,
  over: { readonly sizes: readonly number[]; readonly thresholds: readonly number[] },
  known?: Measures,
  control: SimulationControl = {},
): Promise<Curves> => {
  const phiNodes = Math.min(setup.nodes, maxPhiNodes)
  const jobs = [
    ...over.sizes.map((nodes) => ({ nodes, suspectPhi: undefined, distribution: undefined })),
    ...distributions.flatMap((distribution) =>
      over.thresholds.map((suspectPhi) => ({ nodes: phiNodes, suspectPhi, distribution })),
    ),
  ]
  const unsplit = { ...setup, splitMs: 0 }
  const setups = jobs.map(({ nodes, suspectPhi, distribution }): SimulationSetup =>
    suspectPhi === undefined
      ? { ...unsplit, nodes, restMs: Math.min(setup.restMs, restOfSizesMs), repeats: repeatsFor(setup, nodes) }
      : {
          ...unsplit,
          nodes,
          writes: 0,
          newcomers: 0,
          options: { ...setup.options, suspectPhi, phiDistribution: distribution },
        },
  )
  const share = progressOf(setups.map(costOf))
  const found: Measures[] = []
  for (const [i, one] of setups.entries()) {
    const doing = `${one.nodes} nodes${jobs[i]?.suspectPhi === undefined ? '' : `, phi ${jobs[i].suspectPhi}`}`
    const isKnown = known !== undefined && jobs[i]?.suspectPhi === undefined && one.nodes === setup.nodes
    const progress = (part: number): void => control.progress?.(share(i, part), doing)
    const { signal } = control
    found.push(isKnown ? known : await simulate(one, signal === undefined ? { progress } : { progress, signal }))
  }
  const points = jobs.map((job, i) => ({ ...job, ...medians(found[i] as Measures) }))
  return {
    phiNodes,
    sizes: points.filter(({ suspectPhi }) => suspectPhi === undefined).map(sizePoint),
    phi: points.flatMap(({ distribution, suspectPhi, deathMedianMs, deathAllMs, ...point }) =>
      suspectPhi === undefined ? [] : [{ distribution, suspectPhi, deathMedianMs, deathAllMs, ...failures(point) }],
    ),
  }
}

const medians = (
  measures: Measures,
): Omit<SizePoint, 'nodes'> & Pick<PhiPoint, 'falseFailures' | 'nodeHours' | 'falseFailuresPerNodeHour'> => ({
  writeHalfMs: median(measures.writeHalfMs),
  writeAllMs: median(measures.writeAllMs),
  newPeerAllMs: median(measures.newPeerAllMs),
  deathMedianMs: median(measures.deathMedianMs),
  deathAllMs: median(measures.deathAllMs),
  falseFailures: measures.falseFailures,
  nodeHours: measures.nodeHours,
  falseFailuresPerNodeHour: falseFailureRate(measures).perNodeHour,
})

const sizePoint = ({
  nodes,
  writeHalfMs,
  writeAllMs,
  newPeerAllMs,
  deathMedianMs,
  deathAllMs,
}: SizePoint): SizePoint => ({
  nodes,
  writeHalfMs,
  writeAllMs,
  newPeerAllMs,
  deathMedianMs,
  deathAllMs,
})

const failures = ({
  falseFailures,
  nodeHours,
  falseFailuresPerNodeHour,
}: Pick<PhiPoint, 'falseFailures' | 'nodeHours' | 'falseFailuresPerNodeHour'>): Pick<
  PhiPoint,
  'falseFailures' | 'nodeHours' | 'falseFailuresPerNodeHour'
> => ({ falseFailures, nodeHours, falseFailuresPerNodeHour })

const repeatsFor = ({ repeats }: SimulationSetup, nodes: number): number =>
  Math.max(repeats, Math.ceil(nodesPerPoint / nodes))

/** The approximate cost of a run. It grows with the number of pairs of nodes. */
const costOf = ({ nodes, restMs, repeats }: SimulationSetup): number => repeats * nodes * nodes * (restMs + 60_000)

const progressOf = (costs: readonly number[]): ((job: number, part: number) => number) => {
  const total = costs.reduce((sum, cost) => sum + cost, 0)
  return (job, part) =>
    (costs.slice(0, job).reduce((sum, cost) => sum + cost, 0) + part * (costs[job] as number)) / Math.max(1, total)
}
