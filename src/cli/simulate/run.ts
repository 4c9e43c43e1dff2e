import { pickOne, pickSome, randomBelow } from '../../core/lib/random.js'
import { SimulatedCluster, simulatedPort } from '../../testing/simulated-cluster.js'
import { type Measures, noMeasures, quantile, type Sample, type SampledMeasure } from './measures.js'
import type { SimulationSetup } from './setup.js'
import { Watcher } from './watcher.js'

/** The resolution of the times that are polled: those of the start and of a split. */
const stepMs = 25
/** Nodes keep pushing a rumor for up to this time after all have it. */
const echoMs = 1000
/** False failures are counted for this long after a split has healed. */
const aftermathMs = 30_000

/** For each measure, the share of the nodes that must have seen an event. Share 0 means the first node. */
type Shares = Partial<Record<SampledMeasure, number>>

/**
 * Runs simulated clusters and measures them: as many as `repeats` says, each with the next seed.
 *
 * @param onPhase Is called with the name of each phase when it begins.
 * @example
 * const measures = runSimulation({ ...defaultSetup, nodes: 300, link: { latencyMs: 20, loss: 0.05 } })
 * console.log(median(measures.writeAllMs), quantile(measures.crashAllMs, 1))
 */
export const runSimulation = (setup: SimulationSetup, onPhase?: (phase: string) => void): Measures => {
  const measures = noMeasures()
  for (let seed = setup.seed; seed < setup.seed + setup.repeats; seed++) {
    new SimulationRun({ ...setup, seed }, measures).measure((phase) => onPhase?.(`seed ${seed}: ${phase}`))
  }
  return measures
}

const peerName = (name: string): string => `${name}:${simulatedPort}`

/** Runs the experiments on one simulated cluster, and adds the results to the measures. */
class SimulationRun {
  readonly #cluster: SimulatedCluster
  readonly #watcher = new Watcher(() => this.#nowMs)
  #countedUntilMs = 0

  constructor(
    private readonly setup: SimulationSetup,
    private readonly measures: Measures,
  ) {
    const { seed, link, inputCostMs, options } = setup
    this.#cluster = new SimulatedCluster({ seed, link, inputCostMs, options, watch: this.#watcher.watch })
  }

  /** Starts the cluster and measures it: idle first, then with writes, joins, a split and crashes. */
  measure(onPhase: (phase: string) => void): void {
    const { setup, measures } = this
    const { traffic } = this.#cluster.network
    onPhase('start')
    this.#start()
    const startLargestBytes = traffic.largestBytes
    onPhase('idle')
    this.#idle()
    onPhase('writes, joins and failures')
    this.#writes()
    for (let i = 0; i < setup.newcomers; i++) this.#join(`new${i}`)
    if (setup.splitMs > 0) this.#splitAndHeal()
    const { random, names } = this.#cluster
    const crashes = Math.min(setup.crashes, Math.ceil(setup.nodes / 5))
    for (const victim of pickSome(random, names.slice(1), crashes)) this.#crash(victim)
    this.#countNodeTime()
    measures.falseFailures += this.#watcher.falseFailures
    measures.largestBytes = Math.max(measures.largestBytes, startLargestBytes, traffic.largestBytes)
  }

  #start(): void {
    const { nodes } = this.setup
    for (let i = 0; i < nodes; i++) this.#startNode(`n${i}`)
    this.measures.allKnowAllMs.push(this.#runUntil(() => this.#watcher.knownPairs === nodes * (nodes - 1)))
    this.#watcher.falseFailures = 0
    this.#countedUntilMs = this.#nowMs
  }

  #idle(): void {
    const { setup, measures } = this
    const { core, network } = this.#cluster
    const { traffic } = network
    const before = { ...traffic, busyMs: core.busyMs, cpu: process.cpuUsage() }
    traffic.largestBytes = 0
    this.#cluster.advanceBy(setup.idleMs)
    const { user, system } = process.cpuUsage(before.cpu)
    measures.idleCpuMs += (user + system) / 1000
    measures.idleBytes += traffic.bytes - before.bytes
    measures.idleMessages += traffic.messages - before.messages
    measures.idleNodeSeconds += (setup.nodes * setup.idleMs) / 1000
    measures.idleBusyMs += core.busyMs - before.busyMs
    measures.idleLargestBytes = Math.max(measures.idleLargestBytes, traffic.largestBytes)
  }

  #writes(): void {
    const { writes, nodes } = this.setup
    const { random, names, network } = this.#cluster
    const { rumorBytes } = network.traffic
    for (let i = 0; i < writes; i++) {
      const [key, writer] = [`write-${i}`, pickOne(random, names) as string]
      this.#timeEvent(key, { writeHalfMs: 0.5, write99Ms: 0.99, writeAllMs: 1 }, () => {
        this.#cluster.gossip(writer).set(key, i)
        this.#watcher.sightings.set(peerName(writer), this.#nowMs)
        return nodes
      })
    }
    if (writes > 0) this.#cluster.advanceBy(echoMs)
    this.measures.rumorBytes += network.traffic.rumorBytes - rumorBytes
    this.measures.rumorNodeWrites += writes * nodes
  }

  #join(name: string): void {
    this.#timeEvent(peerName(name), { newPeerHalfMs: 0.5, newPeerAllMs: 1 }, () => {
      this.#startNode(name)
      return this.#cluster.names.length - 1
    })
  }

  #crash(name: string): void {
    this.#timeEvent(peerName(name), { crashFirstMs: 0, crashHalfMs: 0.5, crashAllMs: 1 }, () => {
      this.#watcher.running.delete(peerName(name))
      this.#cluster.crash(name)
      return this.#cluster.names.length
    })
  }

  /**
   * Causes an event at a random time within a round, and measures when the nodes see it.
   *
   * @param subject The key or the peer that the event is about.
   * @param cause Returns the number of nodes that should see the event.
   */
  #timeEvent(subject: string, shares: Shares, cause: () => number): void {
    this.#cluster.advanceBy(randomBelow(this.#cluster.random, this.setup.options.tuning?.roundIntervalMs ?? 1000))
    this.#countNodeTime()
    const { sightings } = this.#watcher
    this.#watcher.subject = subject
    sightings.clear()
    const [atMs, nodeCount] = [this.#nowMs, cause()]
    this.#runUntil(() => sightings.size >= nodeCount)
    const seenMs = [...sightings.values()].map((ms) => ms - atMs)
    const samples = Array.from({ length: nodeCount }, (_, i) => seenMs[i])
    for (const [measure, share] of Object.entries(shares))
      this.measures[measure as SampledMeasure].push(quantile(samples, share))
  }

  /** Measures how long the pairs across a split take to declare each other failed, and to recover. */
  #splitAndHeal(): void {
    const { splitMs, splitShare, withinMs } = this.setup
    const [cluster, watcher] = [this.#cluster, this.#watcher]
    const { network, names, scheduler } = cluster
    const size = Math.max(1, Math.min(names.length - 1, Math.round(names.length * splitShare)))
    const [one, other] = [names.slice(0, size), names.slice(size)]
    const sees = (observer: string, peer: string): number =>
      Number(cluster.node(observer).peers.get(peerName(peer))?.status === 'alive')
    const pairs = one.reduce((sum, a) => other.reduce((sum, b) => sum + sees(a, b) + sees(b, a), sum), 0)

    const healAtMs = this.#nowMs + splitMs
    watcher.oneSide = new Set(one.map(peerName))
    watcher.isSplit = true
    network.partition(one, other)
    this.#timeProgress('splitHalfMs', 'splitAllMs', splitMs, () => watcher.pairsApart / pairs)
    scheduler.advanceTo(healAtMs)

    const apart = watcher.pairsApart
    watcher.isSplit = false
    network.heal()
    this.#timeProgress('healHalfMs', 'healAllMs', withinMs, () => (apart === 0 ? 1 : 1 - watcher.pairsApart / apart))
    cluster.advanceBy(aftermathMs)
  }

  /** Measures when a share reaches one half, and one. */
  #timeProgress(half: SampledMeasure, all: SampledMeasure, withinMs: number, share: () => number): void {
    const sinceMs = this.#nowMs
    let halfMs: Sample
    const isComplete = (): boolean => {
      if (share() >= 0.5) halfMs ??= this.#nowMs - sinceMs
      return share() >= 1
    }
    this.measures[all].push(this.#cluster.runUntil(isComplete, withinMs, stepMs))
    this.measures[half].push(halfMs)
  }

  #runUntil(condition: () => boolean): Sample {
    return this.#cluster.runUntil(condition, this.setup.withinMs, stepMs)
  }

  get #nowMs(): number {
    return this.#cluster.scheduler.now()
  }

  #startNode(name: string): void {
    this.#watcher.running.add(peerName(name))
    this.#cluster.start(name)
  }

  /** Adds up the node-hours. Call it before the number of nodes changes. */
  #countNodeTime(): void {
    this.measures.nodeHours += (this.#cluster.names.length * (this.#nowMs - this.#countedUntilMs)) / 3_600_000
    this.#countedUntilMs = this.#nowMs
  }
}
