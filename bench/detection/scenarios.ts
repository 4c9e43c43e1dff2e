import { SimulatedCluster } from '../../src/tools/testing/simulated-cluster.js'
import type { SimulatedClusterOptions } from '../../src/tools/testing/simulated-cluster-options.js'
import { median } from '../lib/report.js'

/** How long after a fault half of the other nodes, and then all of them, had reported the failure. */
export interface Detection {
  readonly halfMs: number
  readonly allMs: number
}

/** Overrides for the default setup. */
export interface Setup {
  /** The simulator class from a built checkout. Defaults to the one in `src`. */
  readonly Cluster?: typeof SimulatedCluster
  readonly options?: SimulatedClusterOptions['options']
}

/** Creates an empty cluster whose links have 1 to 2 ms of latency. */
export const clusterOf = (seed: number, { Cluster = SimulatedCluster, options = {} }: Setup): SimulatedCluster =>
  new Cluster({ seed, options, link: { latencyMs: 1, jitterMs: 1 } })

/** Starts a simulated cluster, lets it settle, and injects faults to test its failure detector. */
export class Scenarios {
  readonly cluster: SimulatedCluster
  /** How many times a running, connected node was reported as failed. Each observer's report counts separately. */
  falseFailures = 0
  /** For each victim, the times at which other nodes reported its failure. */
  readonly #reportsMs = new Map<string, number[]>()

  constructor(size: number, seed: number, setup: Setup = {}) {
    const cluster = clusterOf(seed, setup)
    this.cluster = cluster
    for (let i = 0; i < size; i++) {
      const name = `n${i}`
      cluster.start(name, { options: { name } }).failures$.subscribe(({ peer }) => this.#record(name, peer))
      cluster.advanceBy(Math.round((2000 * cluster.random()) / size)) // real nodes' gossip rounds aren't in sync
    }
    cluster.runUntilSettled()
    cluster.advanceBy(20_000)
  }

  /** Kills a process. Its machine closes existing connections and refuses new ones. */
  kill(): Detection {
    return this.#detect((victim) => this.cluster.crash(victim))
  }

  /** Pauses a process indefinitely. Its machine still accepts connections and data. */
  hang(): Detection {
    return this.#detect((victim) => this.cluster.pause(victim))
  }

  /** Powers off a machine, so that nothing responds at its address. */
  vanish(): Detection {
    return this.#detect((victim) => {
      this.cluster.network.partition([...this.#reportsMs.keys()])
      this.cluster.crash(victim)
    })
  }

  /** Splits the network in half. Returns the time until every node has reported the entire other half as failed. */
  split(): number {
    const { cluster } = this
    const { names } = cluster
    const half = new Set(names.slice(0, names.length >> 1))
    const reports = new Set<string>()
    for (const name of names) {
      cluster.gossip(name).failures$.subscribe(({ peer }) => {
        if (half.has(name) !== half.has(peer)) reports.add(`${name} ${peer}`)
      })
    }
    cluster.network.partition([...half])
    const pairs = 2 * half.size * (names.length - half.size)
    return cluster.runUntil(() => reports.size === pairs, 120_000) ?? Infinity
  }

  /** Pauses up to a tenth of the processes (rounded up, and at most ten) for `ms`. */
  pause(ms: number): void {
    const { cluster } = this
    const count = Math.min(10, Math.ceil(cluster.names.length / 10))
    const paused = new Set(Array.from({ length: count }, () => this.#pick()))
    for (const name of paused) cluster.pause(name)
    cluster.advanceBy(ms)
    for (const name of paused) cluster.resume(name)
    cluster.advanceBy(6000)
  }

  /** Cuts a random fraction of the links, but keeps one path through all the nodes so that none is isolated. */
  cutLinks(share: number, ms: number): void {
    const { names, network, random } = this.cluster
    for (const [i, from] of names.entries()) {
      for (const to of names.slice(i + 2).filter(() => random() < share)) network.cut(from, to)
    }
    this.cluster.advanceBy(ms)
  }

  #detect(fault: (victim: string) => void): Detection {
    const { cluster } = this
    cluster.advanceBy(Math.round(7000 + 1000 * cluster.random())) // let connections opened by the previous failure go idle
    const victim = this.#pick()
    const reportsMs: number[] = []
    const startMs = cluster.scheduler.now()
    this.#reportsMs.set(victim, reportsMs)
    fault(victim)
    const observers = cluster.names.filter((name) => name !== victim).length
    cluster.runUntil(() => reportsMs.length >= observers, 60_000)
    return { halfMs: median(reportsMs) - startMs, allMs: (reportsMs[observers - 1] ?? Infinity) - startMs }
  }

  #record(observer: string, peer: string): void {
    const reportsMs = this.#reportsMs.get(peer)
    if (reportsMs !== undefined) reportsMs.push(this.cluster.scheduler.now())
    else if (!this.#reportsMs.has(observer)) this.falseFailures += 1
  }

  #pick(): string {
    const { names, random } = this.cluster
    return names[Math.floor(random() * names.length)]!
  }
}
