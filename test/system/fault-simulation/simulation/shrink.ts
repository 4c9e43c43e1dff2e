import type { Action, FaultSimulation } from './simulation.js'

/**
 * Returns the smallest failing simulation it can find, using delta debugging (Zeller & Hildebrandt 2002). It removes
 * smaller and smaller chunks of actions for as long as the rest still fails.
 */
export const shrinkSimulation = (
  simulation: FaultSimulation,
  fails: (simulation: FaultSimulation) => boolean,
  mostRuns = 300,
): FaultSimulation => {
  let runs = 0
  const stillFails = (candidate: FaultSimulation): boolean => {
    runs += 1
    return runs <= mostRuns && fails(candidate)
  }
  let best = simulation
  for (let pieces = 2; best.actions.length > 0 && runs < mostRuns;) {
    const size = Math.ceil(best.actions.length / pieces)
    const smaller = without(best, size).find(stillFails)
    if (smaller !== undefined) {
      best = smaller
      pieces = Math.max(2, pieces - 1)
    } else if (size <= 1) break
    else pieces = Math.min(best.actions.length, pieces * 2)
  }
  return fewerNodes(best, stillFails)
}

/** Splits the actions into chunks of `size`, and returns one simulation per chunk, with that chunk removed. */
const without = (simulation: FaultSimulation, size: number): FaultSimulation[] => {
  const { actions } = simulation
  const starts = Array.from({ length: Math.ceil(actions.length / size) }, (_, i) => i * size)
  return starts.map((start) => ({
    ...simulation,
    actions: [...actions.slice(0, start), ...actions.slice(start + size)],
  }))
}

const fewerNodes = (simulation: FaultSimulation, fails: (simulation: FaultSimulation) => boolean): FaultSimulation => {
  for (const node of [...simulation.nodes].reverse()) {
    if (simulation.nodes.length <= 2 || simulation.actions.some((action) => mentions(action, node))) continue
    if (simulation.seeds?.includes(node) === true) continue
    const candidate = { ...simulation, nodes: simulation.nodes.filter((other) => other !== node) }
    if (fails(candidate)) return fewerNodes(candidate, fails)
  }
  return simulation
}

const mentions = (action: Action, node: string): boolean =>
  ('node' in action && action.node === node) ||
  ('from' in action && action.from === node) ||
  ('to' in action && action.to === node)
