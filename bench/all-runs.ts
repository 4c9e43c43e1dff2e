import type { BusyWriterMeasures, BusyWriterPlan } from './busy-writer.js'
import type { BusyWriterResults } from './busy-writer-table.js'
import type { Flags } from './flags.js'
import type { Measures, Plan } from './measures.js'
import { run } from './runs.js'
import { isOurs, type OurName } from './systems/ours.js'
import type { SystemName } from './systems/system.js'
import type { Results } from './table.js'

const planOf = ({ quick, nodes, atOnce, ageMs, crashes }: Flags, system: SystemName): Plan => ({
  system,
  nodes,
  atOnce,
  writes: quick ? 2 : 9,
  settleMs: quick ? 3_000 : 45_000,
  restMs: quick ? 6_000 : 30_000,
  ageMs,
  deaths: system === 'grapevine1' ? Math.min(3, crashes) : crashes, // it needs half a minute for each
  deathPatienceMs: 90_000,
})

/** Alternates between the systems, so that other load on the machine affects all of them alike. */
export const runClusters = async (flags: Flags): Promise<Results[]> => {
  const results = flags.systems.map((system) => ({ system, runs: [] as Measures[] }))
  const progress = (text: string): void => console.log(`  ${text}`)
  for (let i = 0; i < flags.runs; i++) {
    for (const { system, runs } of results) {
      console.log(`${system}, run ${i + 1} of ${flags.runs}, ${flags.nodes} nodes`)
      const plan = planOf(flags, system)
      const measures = await run({ scene: 'cluster', plan }, flags.profile, progress)
      runs.push(measures)
    }
  }
  return results
}

const busyPlanOf = ({ quick }: Flags, system: OurName): BusyWriterPlan => ({
  system,
  nodes: 10,
  keys: 1_000,
  writesPerSecond: 5_000,
  writingMs: quick ? 3_000 : 10_000,
  settleMs: 5_000,
  patienceMs: 30_000,
})

export const runBusyWriters = async (flags: Flags): Promise<BusyWriterResults[]> => {
  const results = flags.systems.filter(isOurs).map((system) => ({ system, runs: [] as BusyWriterMeasures[] }))
  for (let i = 0; i < flags.runs; i++) {
    for (const { system, runs } of results) {
      console.log(`busy writer, ${system}, run ${i + 1} of ${flags.runs}`)
      const order = { scene: 'busyWriter', plan: busyPlanOf(flags, system) } as const
      runs.push(await run(order, flags.profile, (text) => console.log(`  ${text}`)))
    }
  }
  return results
}
