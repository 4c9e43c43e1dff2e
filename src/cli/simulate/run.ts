import { pickOne, pickSome, randomBelow } from '../../core/lib/random.js'
import { SimulatedCluster, simulatedPort } from '../../testing/simulated-cluster.js'
import { combine, CpuCost, type Measures, type Sample } from './measures.js'
import { TimeDriver, type Progress } from './time-driver.js'
import type { SimulationSetup } from './setup.js'
import { splitAndHeal } from './split.js'
import { type Sightings, Watcher } from './watcher.js'

const hourMs = 3_600_000
/** Nodes are killed one after the other, unless there are so many that a few at a time make no difference. */
const survivorsPerVictim = 100
/** Nodes keep pushing a rumor for up to this time after all have it. */
const echoMs = 1000

/** Lets the caller watch and interrupt a simulation. */
export interface SimulationControl {
  readonly progress?: Progress
  /** Ends the simulation, which then rejects with `Interrupted`. */
  readonly signal?: AbortSignal
  /** Receives the CPU time of the idle phase. */
  readonly idleCpu?: CpuCost
}

/**
 * Runs simulated clusters and measures them: as many as `repeats` says, each with the next seed.
 *
 * @example
 * const measures = await runSimulation({ ...defaultSetup, nodes: 300, link: { latencyMs: 20, loss: 0.05 } })
 * console.log(median(measures.writeAllMs), quantile(measures.crashAllMs, 1))
 */
export const runSimulation = async (
  setup: SimulationSetup,
  { progress = () => undefined, signal, idleCpu }: SimulationControl = {},
): Promise<Measures> => {
  const runs: Measures[] = []
  for (let i = 0; i < setup.repeats; i++) {
    const within: Progress = (share, phase) => progress((i + share) / setup.repeats, phase)
    runs.push(await new SimulationRun({ ...setup, seed: setup.seed + i }, within, signal, idleCpu).measure())
  }
  return combine(runs)
}

/** Runs the experiments on one simulated cluster. */
class SimulationRun {
  readonly #cluster: SimulatedCluster
  readonly #watcher: Watcher
  readonly #driver: TimeDriver
  #nodeMs = 0
  #calmSinceMs = 0

  constructor(
    private readonly setup: SimulationSetup,
    progress: Progress,
    signal?: AbortSignal,
    private readonly idleCpu = new CpuCost(),
  ) {
    this.#watcher = new Watcher(() => this.#nowMs)
    const { seed, link, inputCostMs, options } = setup
    this.#cluster = new SimulatedCluster({ seed, link, inputCostMs, options, watch: this.#watcher.watch })
    this.#driver = new TimeDriver(this.#cluster.scheduler, progress, signal)
  }

  /** Starts the cluster and measures it: idle first, then with writes, joins, a split and crashes. */
  async measure(): Promise<Measures> {
    const { traffic } = this.#cluster.network
    const allKnowAllMs = await this.#start()
    const startLargestBytes = traffic.largestBytes
    const idle = await this.#idle()
    const { found: writes, ...rumors } = await this.#writes()
    const newcomers = await this.#newcomers()
    const splits = await splitAndHeal(this.setup, this.#cluster, this.#watcher, this.#driver)
    const crashes = await this.#crashes()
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

  async #start(): Promise<Sample[]> {
    const { nodes, withinMs, settled } = this.setup
    const pairs = nodes * (nodes - 1)
    for (let i = 0; i < nodes; i++) {
      this.#startNode(`n${i}`)
      await this.#driver.yieldIfDue(0, 'starting the nodes')
    }
    if (settled) await this.#driver.through(this.#cluster.introductions(), 'introducing the nodes')
    let convergedMs: Sample
    const done = (): number => {
      if (this.#watcher.knownPairs === pairs) convergedMs ??= this.#nowMs
      return convergedMs === undefined ? (0.99 * this.#watcher.knownPairs) / pairs : 1
    }
    await this.#driver.until(done, withinMs, 'until all know all', [0, 0.3])
    this.#watcher.falseFailures = 0
    this.#calmSinceMs = this.#nowMs
    return settled ? [] : [convergedMs]
  }

  async #idle(): Promise<IdleMeasures> {
    const { nodes, idleMs } = this.setup
    const { core, network } = this.#cluster
    const { traffic } = network
    const { bytes, messages } = traffic
    const { busyMs } = core
    traffic.largestBytes = 0
    const idleNodeSeconds = (nodes * idleMs) / 1000
    await this.idleCpu.of(idleNodeSeconds, () => this.#driver.pass(idleMs, 'idle', [0.3, 0.7]))
    return {
      idleBytes: traffic.bytes - bytes,
      idleMessages: traffic.messages - messages,
      idleNodeSeconds,
      idleBusyMs: core.busyMs - busyMs,
      idleLargestBytes: traffic.largestBytes,
    }
  }

  async #writes(): Promise<Pick<Measures, 'rumorBytes' | 'rumorNodeWrites'> & { found: Quantiles[] }> {
    const { writes, withinMs, nodes } = this.setup
    const { traffic } = this.#cluster.network
    const { rumorBytes } = traffic
    const found: Quantiles[] = []
    for (let i = 0; i < writes; i++) {
      const key = `write-${i}`
      const writer = pickOne(this.#cluster.random, this.#cluster.names) as string
      await this.#driver.pass(this.#randomDelayMs(), 'writes', [0.7, 0.7])
      const seen = this.#watcher.ofWrite(key)
      const nodeCount = this.#cluster.names.length
      const atMs = this.#nowMs
      this.#cluster.gossip(writer).set(key, i)
      seen.set(`${writer}:${simulatedPort}`, atMs)
      await this.#driver.until(() => seen.size / nodeCount, withinMs, 'writes', [0.7 + (0.05 * i) / writes, 0.75])
      found.push(quantilesOf(seen, nodeCount, atMs))
    }
    if (writes > 0) await this.#driver.pass(echoMs, 'writes', [0.75, 0.75])
    return { found, rumorBytes: traffic.rumorBytes - rumorBytes, rumorNodeWrites: writes * nodes }
  }

  async #newcomers(): Promise<Quantiles[]> {
    const { newcomers, withinMs } = this.setup
    const found: Quantiles[] = []
    for (let i = 0; i < newcomers; i++) {
      await this.#driver.pass(this.#randomDelayMs(), 'newcomers', [0.75, 0.75])
      this.#countNodeTime()
      const nodeCount = this.#cluster.names.length
      const seen = this.#watcher.ofNewcomer(`new${i}:${simulatedPort}`)
      const atMs = this.#nowMs
      this.#startNode(`new${i}`)
      await this.#driver.until(() => seen.size / nodeCount, withinMs, 'newcomers', [0.75, 0.8])
      found.push(quantilesOf(seen, nodeCount, atMs))
    }
    return found
  }

  async #crashes(): Promise<Quantiles[]> {
    const { crashes, withinMs, nodes } = this.setup
    const found: Quantiles[] = []
    const allVictims = pickSome(
      this.#cluster.random,
      this.#cluster.names.slice(1),
      Math.min(crashes, Math.ceil(nodes / 5)),
    )
    const atOnce = Math.max(1, Math.floor(nodes / survivorsPerVictim))
    for (let done = 0; done < allVictims.length; done += atOnce) {
      const group = allVictims.slice(done, done + atOnce)
      const sightings: (readonly [Sightings, number])[] = []
      for (const victim of group) {
        await this.#driver.pass(this.#randomDelayMs(), 'crashes', [0.8, 0.8])
        this.#countNodeTime()
        sightings.push([this.#watcher.recordCrash(`${victim}:${simulatedPort}`), this.#nowMs])
        this.#cluster.crash(victim)
      }
      const nodeCount = this.#cluster.names.length
      const share = 0.8 + (0.2 * done) / allVictims.length
      const seen = (): number => Math.min(...sightings.map(([{ size }]) => size)) / nodeCount
      await this.#driver.until(seen, withinMs, 'crashes', [share, share + (0.2 * group.length) / allVictims.length])
      for (const [sighting, atMs] of sightings) {
        for (const victim of group) sighting.delete(`${victim}:${simulatedPort}`) // only survivors count
        found.push(quantilesOf(sighting, nodeCount, atMs))
      }
    }
    return found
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
