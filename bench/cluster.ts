import { setTimeout as delay } from 'node:timers/promises'
import type { BenchNode, System } from './systems/system.js'

/** A pending wait. `take` gets every event and returns whether the wait is over. */
interface Waiting {
  readonly take: (at: number, what: 'met' | 'updated' | 'failed', peer: string, value: unknown) => boolean
  readonly done: (complete: boolean) => void
}

/** The nodes of one system in this process, and the events that they report. */
export class Cluster {
  readonly nodes: BenchNode[] = []
  /** The number of ordered pairs in which the first node knows the second. */
  #pairs = 0
  /** The peers that each node knows. Cleared after the join, so that it does not count as memory of the nodes. */
  #met: Set<string>[] = []
  readonly #killed = new Set<string>()
  #waiting: Waiting | undefined
  /** Reports that a live node has failed. */
  falseFailures = 0

  constructor(
    private readonly system: System,
    readonly size: number,
  ) {}

  async startSeed(): Promise<void> {
    this.nodes.push(await this.#start(0, undefined))
  }

  /** Starts the other nodes in batches, each when all running nodes know each other. Returns the total time. */
  async join(atOnce: number, progress: (text: string) => void): Promise<number> {
    const startedAt = performance.now()
    const seed = this.nodes[0]!.name
    while (this.nodes.length < this.size) {
      const from = this.nodes.length
      const to = Math.min(this.size, from + atOnce)
      const all = this.#until(() => this.#pairs === to * (to - 1))
      const more = Array.from({ length: to - from }, (_, i) => this.#start(from + i, seed))
      this.nodes.push(...(await Promise.all(more)))
      if (!(await all)) throw new Error(`${to} nodes did not all know each other after 5 minutes`)
      if (to % 100 === 0 && to < this.size) progress(`${to} nodes know each other`)
    }
    this.#met = []
    return performance.now() - startedAt
  }

  /** Writes at one node. Returns the time until all others have the value. */
  async write(writer: BenchNode, value: number): Promise<number> {
    const startedAt = performance.now()
    const reached = new Set<number>()
    const all = this.#until((at, what, peer, told) => {
      if (what === 'updated' && peer === writer.name && told === value) reached.add(at)
      return reached.size === this.size - 1
    })
    writer.set('bench', value)
    await all
    return performance.now() - startedAt
  }

  /** Kills a node and waits up to `patienceMs` for all others to report it. Returns the sorted detection times. */
  async death(victim: BenchNode, patienceMs: number): Promise<number[]> {
    const startedAt = performance.now()
    const reports = new Map<number, number>()
    const all = this.#until((at, what, peer) => {
      if (what === 'failed' && peer === victim.name && !reports.has(at)) reports.set(at, performance.now() - startedAt)
      return reports.size === this.size - this.#killed.size
    }, patienceMs)
    this.#killed.add(victim.name)
    victim.kill()
    await all
    return [...reports.values()].sort((a, b) => a - b)
  }

  async rest(ms: number): Promise<void> {
    await delay(ms)
  }

  #start(index: number, seed: string | undefined): Promise<BenchNode> {
    return this.system.start(seed, {
      met: (peer) => {
        const met = (this.#met[index] ??= new Set())
        if (!met.has(peer)) this.#pairs++
        met.add(peer)
        this.#tell(index, 'met', peer, undefined)
      },
      updated: (peer, _key, value) => this.#tell(index, 'updated', peer, value),
      failed: (peer) => {
        if (!this.#killed.has(peer)) this.falseFailures++
        this.#tell(index, 'failed', peer, undefined)
      },
    })
  }

  #tell(at: number, what: 'met' | 'updated' | 'failed', peer: string, value: unknown): void {
    if (this.#waiting?.take(at, what, peer, value) === true) this.#waiting.done(true)
  }

  #until(take: Waiting['take'], patienceMs = 300_000): Promise<boolean> {
    return new Promise((resolve) => {
      const timer = setTimeout(() => done(false), patienceMs)
      const done = (complete: boolean): void => {
        clearTimeout(timer)
        this.#waiting = undefined
        resolve(complete)
      }
      this.#waiting = { take, done }
    })
  }
}
