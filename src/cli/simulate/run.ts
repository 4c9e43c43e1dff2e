import { pickOne, pickSome, randomBelow } from '../../core/lib/random.js'
import { SimulatedCluster, simulatedPort } from '../../testing/simulated-cluster.js'
import { combine, CpuCost, type Measures, type Sample, stepMs } from './measures.js'
import type { SimulationSetup } from './setup.js'
import { splitAndHeal } from './split.js'
import { type Sightings, Watcher } from './watcher.js'

const hourMs = 3_600_000
/** Nodes keep pushing a rumor for up to this time after all have it. */
const echoMs = 1000

/** Lets the caller watch a simulation. */
export interface SimulationControl {
  /** Is called with the name of each phase when it begins. */
  readonly onPhase?: (phase: string) => void
  /** Receives the CPU time of the idle phase. */
  readonly idleCpu?: CpuCost
}

/**
 * Runs simulated clusters and measures them: as many as `repeats` says, each with the next seed.
 *
 * @example
 * const measures = runSimulation({ ...defaultSetup, nodes: 300, link: { latencyMs: 20, loss: 0.05 } })
 * console.log(median(measures.writeAllMs), quantile(measures.crashAllMs, 1))
 */
export const runSimulation = (setup: SimulationSetup, { onPhase, idleCpu }: SimulationControl = {}): Measures => {
  const runs: Measures[] = []
  for (let seed = setup.seed; seed < setup.seed + setup.repeats; seed++) {
    const run = new SimulationRun({ ...setup, seed }, idleCpu)
    runs.push(run.measure((phase) => onPhase?.(`seed ${seed}: ${phase}`)))
  }
  return combine(runs)
}

/** Runs the experiments on one simulated cluster. */
class SimulationRun {
  readonly #cluster: SimulatedCluster
  readonly #watcher: Watcher
  #nodeMs = 0
  #calmSinceMs = 0

  constructor(
    private readonly setup: SimulationSetup,
    private readonly idleCpu = new CpuCost(),
  ) {
    this.#watcher = new Watcher(() => this.#nowMs)
    const { seed, link, inputCostMs, options } = setup
    this.#cluster = new SimulatedCluster({ seed, link, inputCostMs, options, watch: this.#watcher.watch })
  }

  /** Starts the cluster and measures it: idle first, then with writes, joins, a split and crashes. */
  measure(onPhase: (phase: string) => void): Measures {
    const { traffic } = this.#cluster.network
    onPhase('start')
    const allKnowAllMs = [this.#start()]
    const startLargestBytes = traffic.largestBytes
    onPhase('idle')
    const idle = this.#idle()
    onPhase('writes, joins and failures')
    const { found: writes, ...rumors } = this.#writes()
    const newcomers = this.#newcomers()
    const splits = splitAndHeal(this.setup, this.#cluster, this.#watcher)
    const crashes = this.#crashes()
    this.#countNodeTime()
    return {
      allKnowAllMs,
      ...idle,
      ...rumors,
      writeHalfMs: writes.map((seen) => seen(0.5)),
      write99Ms: writes.map((seen) => seen(0.99)),
      writeAllMs: writes.map((seen) => seen(1)),
      newPeerHalfMs: newcomers.map((seen) => seen(0.5)),
      newPeerAllMs: newcomers.map((seen) => seen(1)),
      ...splits,
      crashFirstMs: crashes.map((seen) => seen(0)),
      crashHalfMs: crashes.map((seen) => seen(0.5)),
      crashAllMs: crashes.map((seen) => seen(1)),
      falseFailures: this.#watcher.falseFailures,
      nodeHours: this.#nodeMs / hourMs,
      largestBytes: Math.max(startLargestBytes, traffic.largestBytes),
    }
  }

  #start(): Sample {
    const { nodes } = this.setup
    for (let i = 0; i < nodes; i++) this.#startNode(`n${i}`)
    const convergedMs = this.#runUntil(() => this.#watcher.knownPairs === nodes * (nodes - 1))
    this.#watcher.falseFailures = 0
    this.#calmSinceMs = this.#nowMs
    return convergedMs
  }

  #idle(): IdleMeasures {
    const { nodes, idleMs } = this.setup
    const { core, network } = this.#cluster
    const { traffic } = network
    const { bytes, messages } = traffic
    const { busyMs } = core
    traffic.largestBytes = 0
    const idleNodeSeconds = (nodes * idleMs) / 1000
    this.idleCpu.of(idleNodeSeconds, () => this.#cluster.advanceBy(idleMs))
    return {
      idleBytes: traffic.bytes - bytes,
      idleMessages: traffic.messages - messages,
      idleNodeSeconds,
      idleBusyMs: core.busyMs - busyMs,
      idleLargestBytes: traffic.largestBytes,
    }
  }

  #writes(): Pick<Measures, 'rumorBytes' | 'rumorNodeWrites'> & { found: Quantiles[] } {
    const { writes, nodes } = this.setup
    const { traffic } = this.#cluster.network
    const { rumorBytes } = traffic
    const found: Quantiles[] = []
    for (let i = 0; i < writes; i++) {
      const key = `write-${i}`
      const writer = pickOne(this.#cluster.random, this.#cluster.names) as string
      this.#cluster.advanceBy(this.#randomDelayMs())
      const seen = this.#watcher.ofWrite(key)
      const nodeCount = this.#cluster.names.length
      const atMs = this.#nowMs
      this.#cluster.gossip(writer).set(key, i)
      seen.set(`${writer}:${simulatedPort}`, atMs)
      this.#runUntil(() => seen.size >= nodeCount)
      found.push(quantilesOf(seen, nodeCount, atMs))
    }
    if (writes > 0) this.#cluster.advanceBy(echoMs)
    return { found, rumorBytes: traffic.rumorBytes - rumorBytes, rumorNodeWrites: writes * nodes }
  }

  #newcomers(): Quantiles[] {
    const { newcomers } = this.setup
    const found: Quantiles[] = []
    for (let i = 0; i < newcomers; i++) {
      this.#cluster.advanceBy(this.#randomDelayMs())
      this.#countNodeTime()
      const nodeCount = this.#cluster.names.length
      const seen = this.#watcher.ofNewcomer(`new${i}:${simulatedPort}`)
      const atMs = this.#nowMs
      this.#startNode(`new${i}`)
      this.#runUntil(() => seen.size >= nodeCount)
      found.push(quantilesOf(seen, nodeCount, atMs))
    }
    return found
  }

  #crashes(): Quantiles[] {
    const { crashes, nodes } = this.setup
    const { random, names } = this.#cluster
    const found: Quantiles[] = []
    for (const victim of pickSome(random, names.slice(1), Math.min(crashes, Math.ceil(nodes / 5)))) {
      this.#cluster.advanceBy(this.#randomDelayMs())
      this.#countNodeTime()
      const seen = this.#watcher.recordCrash(`${victim}:${simulatedPort}`)
      const atMs = this.#nowMs
      this.#cluster.crash(victim)
      const nodeCount = this.#cluster.names.length
      this.#runUntil(() => seen.size >= nodeCount)
      found.push(quantilesOf(seen, nodeCount, atMs))
    }
    return found
  }

  #runUntil(condition: () => boolean): Sample {
    return this.#cluster.runUntil(condition, this.setup.withinMs, stepMs)
  }

  get #nowMs(): number {
    return this.#cluster.scheduler.now()
  }

  /** A random delay of less than one round, in milliseconds. */
  #randomDelayMs(): number {
    return randomBelow(this.#cluster.random, this.setup.options.tuning?.roundIntervalMs ?? 1000)
  }

  #startNode(name: string): void {
    this.#watcher.recordStart(`${name}:${simulatedPort}`)
    this.#cluster.start(name)
  }

  /** Adds up the node-hours. Call it before the number of nodes changes. */
  #countNodeTime(): void {
    this.#nodeMs += this.#cluster.names.length * (this.#nowMs - this.#calmSinceMs)
    this.#calmSinceMs = this.#nowMs
  }
}

type IdleMeasures = Pick<Measures, 'idleBytes' | 'idleMessages' | 'idleNodeSeconds' | 'idleBusyMs' | 'idleLargestBytes'>

/** The time until a share of the nodes had seen an event. Share 0 means the first node. */
type Quantiles = (share: number) => Sample

/** The quantiles for an event at `sinceMs`. */
const quantilesOf = (seen: Sightings, nodeCount: number, sinceMs: number): Quantiles => {
  const times = [...seen.values()].sort((a, b) => a - b)
  return (share) => {
    const at = times[Math.max(0, Math.ceil(share * nodeCount) - 1)]
    return at === undefined ? undefined : at - sinceMs
  }
}
