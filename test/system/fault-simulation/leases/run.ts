import { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'
import type { Violation } from '../checkers/index.js'
import { FaultInjector } from '../simulation/apply.js'
import { Counter } from '../simulation/census.js'
import type { FaultSimulation } from '../simulation/simulation.js'
import { LeaseChecker } from './checker.js'
import { Workers } from './workers.js'

/** Checks only what the applications see. The checkers of single steps would make these busy clusters too slow. */
export const runWithLeases = (simulation: FaultSimulation, leasesEach: number) => {
  const { seed, encode, options, nodes, actions, endsMs } = simulation
  const cluster = new SimulatedCluster({ seed, encode, settings: options })
  const violations: Violation[] = []
  const checker = new LeaseChecker(
    () => cluster.now(),
    (rule, detail) => {
      if (violations.length === 0) violations.push({ rule, detail })
    },
  )
  const workers = new Workers(cluster, checker, leasesEach)
  const injector = new FaultInjector(cluster, simulation)
  const counter = new Counter()
  for (const node of nodes) {
    injector.start(node, 0)
    workers.employ(node)
  }
  for (const action of actions) {
    cluster.scheduler.advanceTo(action.atMs)
    workers.expect(action)
    if (injector.apply(action)) counter.fault(action)
    if (action.kind === 'restart') workers.employ(action.node)
  }
  cluster.scheduler.advanceTo(endsMs)
  checker.finish()
  return { violations, census: { ...counter.census, ...checker.counts }, convergedMs: undefined }
}
