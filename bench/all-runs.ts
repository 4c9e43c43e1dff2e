import type { BareMeasures } from './bare.js'
import type { BusyWriterMeasures, BusyWriterPlan } from './busy-writer.js'
import type { BusyWriterResults } from './busy-writer-table.js'
import type { Flags } from './flags.js'
import type { Measures, Plan, Scenes } from './measures.js'
import type { ReadmeMeasures } from './readme-example.js'
import type { ReadmeResults } from './readme-table.js'
import { run } from './runs.js'
import { isOurs, type OurName } from './systems/ours.js'
import type { SystemName } from './systems/system.js'
import type { Results } from './table.js'
import type { WhereResults } from './where/table.js'

/** The first update of the example comes after 15 s. */
const readmeExampleMs = 45_000

const planOf = ({ quick, nodes, atOnce, ageMs, crashes }: Flags, system: SystemName): Plan => ({
  system,
  nodes,
  atOnce,
  writes: quick ? 2 : 9,
  settleMs: quick ? 3_000 : 45_000,
  restMs: quick ? 6_000 : 30_000,
  ageMs,
  deaths: system === 'ancestor' ? Math.min(3, crashes) : crashes, // it needs half a minute for each
  deathPatienceMs: 90_000,
})

/** Alternates between the systems, so that other load on the machine affects all of them alike. */
export const runClusters = async (flags: Flags): Promise<Results[]> => {
  const results = flags.systems.map((system) => ({ system, runs: [] as Measures[], bare: [] as BareMeasures[] }))
  const progress = (text: string): void => console.log(`  ${text}`)
  for (let i = 0; i < flags.runs; i++) {
    for (const { system, runs, bare } of results) {
      console.log(`${system}, run ${i + 1} of ${flags.runs}, ${flags.nodes} nodes`)
      const plan = planOf(flags, system)
      const measures = await run({ scene: 'cluster', plan }, flags.profile, progress)
      runs.push(measures)
      if (!isOurs(system)) continue
      const { bytesPerNodeSecond } = measures.young
      const floor = await run({ scene: 'bare', plan: { ...plan, system, bytesPerNodeSecond } }, undefined, progress)
      bare.push(floor)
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

/** Runs the README example of grapevine 1.0.6 on both libraries. */
export const runReadmeExample = async ({ runs, quick, profile }: Flags): Promise<ReadmeResults[]> => {
  const results = (['ours', 'ancestor'] as const).map((system) => ({ system, runs: [] as ReadmeMeasures[] }))
  for (let i = 0; i < runs; i++) {
    for (const { system, runs: done } of results) {
      console.log(`the README example, ${system}, run ${i + 1} of ${runs}`)
      const plan = { system, updates: quick ? 1 : 5, runMs: readmeExampleMs }
      done.push(await run({ scene: 'readmeExample', plan }, profile, (text) => console.log(`  ${text}`)))
    }
  }
  return results
}

/** Breaks down the CPU and heap of our nodes. This compares no systems, so one run per transport is enough. */
export const runWhere = async (flags: Flags): Promise<WhereResults[]> => {
  const { nodes, settleMs, restMs } = planOf(flags, 'ours')
  const order = <S extends keyof Scenes>(scene: S, plan: Scenes[S]['plan']): Promise<Scenes[S]['measures']> => {
    console.log(`where it goes: ${scene}, ${plan.system}`)
    return run({ scene, plan }, undefined, (text) => console.log(`  ${text}`))
  }
  const socketless = await order('socketless', { system: 'ours', nodes, settleMs })
  const results: WhereResults[] = []
  for (const system of flags.systems.filter(isOurs)) {
    const found = await order('where', { system, nodes, settleMs, restMs })
    const { bytesPerNodeSecond } = found
    const bare = await order('bare', { system, nodes, bytesPerNodeSecond, settleMs, restMs })
    results.push({ system, found, bare, socketless })
  }
  return results
}
