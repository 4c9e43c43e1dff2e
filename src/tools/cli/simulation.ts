import { interval } from 'rxjs'
import type { GossipOptions } from '../../gossip/node/options/options.js'
import { pickOne, pickSome, randomBelow } from '../../lib/pure/random.js'
import { SimulatedCluster, simulatedPort } from '../testing/simulated-cluster.js'

/** The options shared by all nodes. The simulator chooses names, addresses and seeds itself. */
export const simulatedOptions = ['pauseToleranceMs', 'limits', 'tuning'] as const

/** A simulation's cluster, network and experiments. See the matching `simulate` flags for descriptions. */
export type SimulationSetup = Readonly<typeof defaultSetup>

export const defaultSetup = {
  nodes: 100,
  seed: 1,
  repeats: 1,
  durationS: 60,
  writes: 5,
  newcomers: 5,
  crashes: 5,
  splitS: 0,
  splitShare: 0.5,
  inputCostMs: 0,
  withinS: 60,
  latencyMs: 2,
  jitterMs: 2,
  loss: 0,
  bytesPerSecond: Infinity,
  options: {} as Pick<GossipOptions, (typeof simulatedOptions)[number]>,
}

/**
 * Labels for the measured timings. Write timings include the writer itself. A "pair" is two nodes on opposite sides of
 * the split.
 */
export const timeLabels = {
  allKnowAllMs: 'startup, until all nodes know each other',
  writeHalfMs: 'write reaches half of the nodes',
  write99Ms: 'write reaches 99 % of the nodes',
  writeAllMs: 'write reaches all nodes',
  newPeerHalfMs: 'join seen by half of the nodes',
  newPeerAllMs: 'join seen by all nodes',
  splitHalfMs: 'split detected by half of the node pairs',
  splitAllMs: 'split detected by all node pairs',
  healHalfMs: 'split healed for half of the node pairs',
  healAllMs: 'split healed for all node pairs',
  crashFirstMs: 'crash first detected',
  crashHalfMs: 'crash detected by half of the nodes',
  crashAllMs: 'crash detected by all nodes',
}
export type TimeName = keyof typeof timeLabels
type Samples = Record<TimeName, number[]>

/** The combined results of all runs. Rates are averaged. */
export type Measures = ReturnType<typeof noMeasures>

const noMeasures = () => ({
  /** Samples for each timing. `Infinity` means the time limit was exceeded. */
  times: Object.fromEntries(Object.keys(timeLabels).map((name) => [name, [] as number[]])) as Samples,
  rumorBytesPerNodeAndWrite: 0,
  /**
   * How often a healthy, reachable node was declared failed after the cluster formed, over `nodeHours` of running time.
   */
  falseFailures: 0,
  nodeHours: 0,
  /** `coreShare` is the utilization of the shared core, from 0 to 1. */
  idle: { messagesPerNodeSecond: 0, bytesPerNodeSecond: 0, largestMessageBytes: 0, coreShare: 0 },
  /** Real CPU time, including simulator overhead. This is the only nondeterministic measurement. */
  idleCpuMsPerNodeSecond: 0,
  /** The largest message is usually sent during startup. */
  largestMessageBytes: 0,
})

/** Returns the nearest-rank quantile, or 0 if there are no samples. */
export const quantile = (samples: readonly number[], share: number): number =>
  samples.toSorted((a, b) => a - b)[Math.max(0, Math.ceil(share * samples.length) - 1)] ?? 0

/** Runs `repeats` simulations with consecutive seeds, calling `onPhase` as each phase starts. */
export const runSimulation = (setup: SimulationSetup, onPhase?: (phase: string) => void): Measures => {
  const measures = noMeasures()
  for (let seed = setup.seed; seed < setup.seed + setup.repeats; seed++) {
    new SimulationRun({ ...setup, seed }, measures).measure((phase) => onPhase?.(`seed ${seed}: ${phase}`))
  }
  return measures
}

/** How long nodes may keep pushing a rumor after everyone has it. */
const echoMs = 1000
/** False failures are counted for this long after a split has healed. */
const aftermathMs = 30_000
/** The polling interval, as a fraction of the elapsed time. Timings can be too high by this fraction plus 1 ms. */
const timeResolution = 0.005

/** For each timing, the fraction of observers that must have seen the event. 0 means that one observer is enough. */
type ObserverShares = Partial<Record<TimeName, number>>

const peerName = (name: string): string => `${name}:${simulatedPort}`

/** Runs the experiments on one simulated cluster and adds the results to `measures`. */
class SimulationRun {
  readonly #cluster: SimulatedCluster
  /** The peers on one side of the split, while it lasts. */
  #oneSide: ReadonlySet<string> = new Set()

  constructor(
    private readonly setup: SimulationSetup,
    private readonly measures: Measures,
  ) {
    const { seed, latencyMs, jitterMs, loss, bytesPerSecond, inputCostMs, options } = setup
    const link = { latencyMs, jitterMs, loss, bytesPerSecond }
    this.#cluster = new SimulatedCluster({ seed, link, inputCostMs, options })
  }

  measure(onPhase: (phase: string) => void): void {
    const { setup, measures } = this
    const cluster = this.#cluster
    const { traffic } = cluster.network
    onPhase('start')
    this.#start()
    const startLargestBytes = traffic.largestBytes
    onPhase('idle')
    this.#idle()
    onPhase('writes, joins and failures')
    if (setup.writes > 0) this.#writes()
    for (let i = 0; i < setup.newcomers; i++) this.#join(`new${i}`)
    if (setup.splitS > 0) this.#splitAndHeal()
    const crashes = Math.min(setup.crashes, Math.ceil(setup.nodes / 5))
    for (const victim of pickSome(cluster.random, cluster.names.slice(1), crashes)) this.#crash(victim)
    measures.largestMessageBytes = Math.max(measures.largestMessageBytes, startLargestBytes, traffic.largestBytes)
  }

  #start(): void {
    const { nodes } = this.setup
    const cluster = this.#cluster
    cluster.startMany(Array.from({ length: nodes }, (_, i) => `n${i}`))
    this.#time({ allKnowAllMs: 1 }, cluster.names, (name) => cluster.node(name).peers.live.size === nodes - 1)
    for (const name of cluster.names) this.#countFalseFailures(name)
    interval(100, cluster.scheduler).subscribe(() => {
      this.measures.nodeHours += cluster.names.length / 36_000
    })
  }

  #idle(): void {
    const { nodes, durationS, repeats } = this.setup
    const { idle } = this.measures
    const { core, network } = this.#cluster
    const { traffic } = network
    const before = { bytes: traffic.bytes, messages: traffic.messages, busyMs: core.busyMs, cpu: process.cpuUsage() }
    traffic.largestBytes = 0
    this.#cluster.advanceBy(1000 * durationS)
    const { user, system } = process.cpuUsage(before.cpu)
    const nodeSeconds = nodes * durationS * repeats
    this.measures.idleCpuMsPerNodeSecond += (user + system) / 1000 / nodeSeconds
    idle.bytesPerNodeSecond += (traffic.bytes - before.bytes) / nodeSeconds
    idle.messagesPerNodeSecond += (traffic.messages - before.messages) / nodeSeconds
    idle.coreShare += (core.busyMs - before.busyMs) / (1000 * durationS * repeats)
    idle.largestMessageBytes = Math.max(idle.largestMessageBytes, traffic.largestBytes)
  }

  #writes(): void {
    const { writes, nodes, repeats } = this.setup
    const cluster = this.#cluster
    const { rumorBytes } = cluster.network.traffic
    for (let i = 0; i < writes; i++) {
      const key = `write-${i}`
      const writer = pickOne(cluster.random, cluster.names) as string
      this.#waitAtRandom()
      cluster.gossip(writer).set(key, i)
      const hasWrite = (name: string): boolean => cluster.gossip(name).value(peerName(writer), key) !== undefined
      this.#time({ writeHalfMs: 0.5, write99Ms: 0.99, writeAllMs: 1 }, cluster.names, hasWrite)
    }
    cluster.advanceBy(echoMs)
    const bytes = cluster.network.traffic.rumorBytes - rumorBytes
    this.measures.rumorBytesPerNodeAndWrite += bytes / (nodes * writes * repeats)
  }

  #join(newcomer: string): void {
    const { names } = this.#cluster
    this.#waitAtRandom()
    const peer = this.#cluster.start(newcomer).name
    this.#countFalseFailures(newcomer)
    this.#time({ newPeerHalfMs: 0.5, newPeerAllMs: 1 }, names, (name) => this.#statusAt(name, peer) === 'alive')
  }

  #crash(victim: string): void {
    this.#waitAtRandom()
    this.#cluster.crash(victim)
    const seesCrash = (name: string): boolean => this.#statusAt(name, peerName(victim)) === 'failed'
    this.#time({ crashFirstMs: 0, crashHalfMs: 0.5, crashAllMs: 1 }, this.#cluster.names, seesCrash)
  }

  #splitAndHeal(): void {
    const { splitS, splitShare } = this.setup
    const { network, names, scheduler } = this.#cluster
    const size = Math.max(1, Math.min(names.length - 1, Math.round(names.length * splitShare)))
    const one = names.slice(0, size)
    const other = names.slice(size)
    const pairsOf = (side: string[], peers: string[]) => side.flatMap((name) => peers.map((peer) => ({ name, peer })))
    const pairs = [...pairsOf(one, other.map(peerName)), ...pairsOf(other, one.map(peerName))]
    const isApart = ({ name, peer }: (typeof pairs)[number]): boolean => this.#statusAt(name, peer) !== 'alive'
    const healAtMs = scheduler.now() + 1000 * splitS
    this.#oneSide = new Set(one.map(peerName))
    network.partition(one, other)
    this.#time({ splitHalfMs: 0.5, splitAllMs: 1 }, pairs, isApart, splitS)
    scheduler.advanceTo(healAtMs)
    this.#oneSide = new Set()
    network.heal()
    this.#time({ healHalfMs: 0.5, healAllMs: 1 }, pairs.filter(isApart), (pair) => !isApart(pair))
    scheduler.advanceBy(aftermathMs)
  }

  /** Advances time until all observers have seen an event or the limit is reached, and records the timings. */
  #time<T>(
    shares: ObserverShares,
    observers: readonly T[],
    hasSeen: (observer: T) => boolean,
    withinS = this.setup.withinS,
  ) {
    const { scheduler } = this.#cluster
    const startMs = scheduler.now()
    const samples = observers.map(() => Infinity)
    for (let ms = 0; ms <= 1000 * withinS && samples.includes(Infinity); ms += 1 + Math.floor(ms * timeResolution)) {
      scheduler.advanceTo(startMs + ms)
      for (const [i, observer] of observers.entries()) if (samples[i] === Infinity && hasSeen(observer)) samples[i] = ms
    }
    const { times } = this.measures
    for (const [name, share] of Object.entries(shares)) times[name as TimeName].push(quantile(samples, share))
  }

  /** Advances to a random point within a round. */
  #waitAtRandom(): void {
    this.#cluster.advanceBy(randomBelow(this.#cluster.random, this.setup.options.tuning?.roundIntervalMs ?? 1000))
  }

  #statusAt(name: string, peer: string): string | undefined {
    return this.#cluster.node(name).peers.get(peer)?.status
  }

  #countFalseFailures(name: string): void {
    this.#cluster.gossip(name).failures$.subscribe(({ peer }) => {
      const isReachable = this.#oneSide.has(peer) === this.#oneSide.has(peerName(name))
      if (isReachable && this.#cluster.names.map(peerName).includes(peer)) this.measures.falseFailures += 1
    })
  }
}
