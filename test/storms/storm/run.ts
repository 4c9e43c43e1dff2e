import type { GossipNode } from '../../../src/core/node.js'
import type { Generation } from '../../../src/core/generation.js'
import type { PeerName } from '../../../src/core/protocol/message.js'
import type { Settings } from '../../../src/core/settings.js'
import { codecOf } from '../../../src/api/security/codec-of.js'
import { noFalseFailures, type Step, safetyCheckers, type Violation } from '../checkers/index.js'
import { SimulatedCluster } from '../../../src/testing/simulated-cluster.js'
import { FaultInjector } from './apply.js'
import { convergenceBoundMs, spreadBoundMs } from './bound.js'
import { calm, help, type Run } from './calm.js'
import { type Census, Counter } from './census.js'
import { unsettled } from './settled.js'
import { configOn, slowestOf } from './mixed.js'
import { type Action, hostsOf, type Storm } from './storm.js'

/** How a run went. */
export interface Outcome {
  /** Empty when all is well. */
  readonly violations: readonly Violation[]
  readonly census: Census
  /** The time from the end of the faults to convergence; `undefined` if the cluster did not converge. */
  readonly convergedMs: number | undefined
}

const mostViolations = 5
/** The cluster must not only converge but stay so. */
const staysMs = 5000

/** This many rounds after the storm, all of its messages and replies have arrived. */
const roundsToQuieten = 5

/** How often the run intervenes, as an operator would, in a cluster that cannot converge by itself. */
const mostHelped = 3

/** Runs a storm, then lets the cluster converge. `log` sees every step of every node. */
export const runStorm = (storm: Storm, log?: (step: Step, nowMs: number) => void): Outcome => {
  const hosts = new Map(hostsOf(storm).map((host) => [host, configOn(storm, host).settings]))
  const settingsOn = (host: string): Settings => hosts.get(host) as Settings
  const settings = slowestOf([...hosts.values()])
  const counter = new Counter()
  const codec = codecOf(configOn(storm, ''))
  const check = safetyCheckers(({ own }) => settingsOn(own.address.host), codec)
  const violations: Violation[] = []
  let quietFromMs = Infinity
  const checkQuiet = noFalseFailures((name, generation) => isRunning(cluster, name, generation))
  const cluster: SimulatedCluster = new SimulatedCluster({
    seed: storm.seed,
    settings: { ...storm.options, ...storm.settings },
    encode: storm.encode,
    watch: (node, input, effects) => {
      const step = { node: node as GossipNode, input, effects }
      log?.(step, cluster.scheduler.now())
      counter.step(step)
      if (violations.length >= mostViolations) return
      violations.push(...check(step))
      const detail = cluster.scheduler.now() < quietFromMs ? undefined : checkQuiet(step)
      if (detail !== undefined) violations.push({ rule: 'no false failures', detail })
    },
  })
  const injector = new FaultInjector(cluster, storm)
  counter.mixed(storm)
  for (const node of storm.nodes) injector.start(node, 0)
  for (const action of storm.actions) {
    cluster.scheduler.advanceTo(action.atMs)
    if (violations.length > 0) break
    if (injector.apply(action)) counter.fault(action)
  }
  cluster.scheduler.advanceTo(storm.endsMs)
  let convergedMs: number | undefined
  if (violations.length === 0) {
    const run = { cluster, injector, storm, settings }
    const names = calm(run)
    quietFromMs = cluster.scheduler.now() + roundsToQuieten * settings.roundIntervalMs
    convergedMs = settle(run, names, settingsOn, violations)
  }
  counter.traffic(cluster.network.traffic)
  counter.refused(injector.refusedWrites)
  return { violations, census: counter.census, convergedMs }
}

/** Checks that the cluster converges with these names, and stays converged. Returns how long that took. */
const settle = (
  run: Run,
  names: readonly string[],
  settingsOn: (host: string) => Settings,
  violations: Violation[],
): number | undefined => {
  const { cluster, injector, storm, settings } = run
  const boundMs = convergenceBoundMs(settings, boundsOf(storm))
  const open = (): string[] => unsettled(cluster, settingsOn, (host) => injector.lastWritten(host))
  const startMs = cluster.scheduler.now()
  const converges = (): boolean => cluster.runUntil(() => open().length === 0, boundMs, 500) !== undefined
  let converged = converges()
  for (let helped = 0; helped < mostHelped && !converged && help(run); helped++) converged = converges()
  if (violations.length > 0) return undefined
  const convergedMs = converged ? cluster.scheduler.now() - startMs : undefined
  if (convergedMs === undefined) {
    const detail = `not within ${Math.round(boundMs)} ms: ${open().join('; ')}`
    violations.push({ rule: 'converges', detail })
    return undefined
  }
  cluster.advanceBy(staysMs)
  // each hop delays the expiry of a value by its latency
  const lateMs = storm.nodes.length * (cluster.network.traffic.slowestMs + cluster.core.mostLateMs)
  // and the last tombstone collection needs time to spread
  const withinMs = staysMs + lateMs + spreadBoundMs(settings, storm.nodes.length)
  const stays = cluster.runUntil(() => open().length === 0, withinMs)
  if (stays === undefined) violations.push({ rule: 'stays converged', detail: open().join('; ') })
  const held = new Set(cluster.names.map((host) => cluster.node(host).own.name))
  const lost = names.filter((name) => !held.has(name))
  if (lost.length > 0) violations.push({ rule: 'one of those who share a name keeps it', detail: lost.join(', ') })
  return convergedMs
}

const isRunning = (cluster: SimulatedCluster, name: PeerName, generation: Generation): boolean =>
  cluster.names.some((host) => {
    const { own } = cluster.node(host)
    return own.name === name && own.generation === generation
  })

const boundsOf = ({ nodes, actions }: Storm): Parameters<typeof convergenceBoundMs>[1] => {
  const ttls = actions.map((action: Action) => (action.kind === 'write' ? (action.ttlMs ?? 0) : 0))
  const keys = new Set(actions.flatMap((action) => ('keys' in action ? action.keys : [])))
  return { nodes: nodes.length, longestTtlMs: Math.max(0, ...ttls), longestMap: keys.size + 1 }
}
