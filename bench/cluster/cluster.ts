import { setTimeout as delay } from 'node:timers/promises'
import { distinct, filter, firstValueFrom, map, skip, Subject, takeUntil, timer } from 'rxjs'
import type { BenchNode, NodeEvent, StartNode } from '../lib/systems.js'

/** An event, tagged with the index (in start order) of the node that observed it. */
type Observed = NodeEvent & { readonly observer: number }

/** A cluster of nodes on real sockets. Timed experiments resolve to milliseconds, or `Infinity` on timeout. */
export class Cluster {
  /** How many times a live node was reported as failed. */
  falseFailures = 0
  readonly #nodes: BenchNode[] = []
  /** The names of the nodes that were killed or told to leave. */
  readonly #ended = new Set<string>()
  readonly #events = new Subject<Observed>()
  #starts = 0

  constructor(
    private readonly startNode: StartNode,
    private readonly timeoutMs = 90_000,
  ) {}

  /** Starts a seed, then the other nodes one at a time, and waits until they have all discovered each other. */
  async start(size: number): Promise<number> {
    await this.#add([])
    const known = this.#timeUntil(size * (size - 1), ({ kind }) => kind === 'joined')
    while (this.#nodes.length < size) await this.#add([this.#nodes[0]!.name])
    return known
  }

  /** Like `start`, but starts all the nodes other than the seed concurrently. */
  async coldStart(size: number): Promise<number> {
    await this.#add([])
    const known = this.#timeUntil(size * (size - 1), ({ kind }) => kind === 'joined')
    const seeds = [this.#nodes[0]!.name]
    await Promise.all(Array.from({ length: size - 1 }, () => this.#add(seeds)))
    return known
  }

  /**
   * Has the nodes take turns writing a new key, then waits `waitMs`. Resolves to the fraction of expected updates that
   * arrived.
   */
  async writeInTurn(count: number, intervalMs: number, waitMs: number): Promise<number> {
    let arrivals = 0
    const counting = this.#events.pipe(filter(({ kind }) => kind === 'updated')).subscribe(() => {
      arrivals += 1
    })
    const write = (i: number): void => this.#nodes[i % this.#nodes.length]!.set(`key-${i}`, i)
    await Promise.all(Array.from({ length: count }, (_, i) => delay(i * intervalMs, i).then(write)))
    await delay(waitMs)
    counting.unsubscribe()
    return arrivals / count / (this.#nodes.length - 1)
  }

  /** Writes a value on a random node, and waits until every other node has it. */
  async write(value: number): Promise<number> {
    await randomPause()
    const writer = this.#nodes[Math.floor(Math.random() * this.#nodes.length)]!
    const received = this.#timeUntil(
      this.#nodes.length - 1,
      (event) => event.peer === writer.name && event.value === value,
    )
    writer.set('bench', value)
    return received
  }

  /** Kills the `count` newest nodes together, and waits until every survivor has reported them all as failed. */
  async crash(count = 1): Promise<number> {
    await randomPause()
    const victims = this.#nodes.splice(-count)
    const reported = this.#timeUntil(
      count * this.#nodes.length,
      ({ kind, peer }) => kind === 'failed' && victims.some(({ name }) => name === peer),
    )
    for (const { name } of victims) this.#ended.add(name)
    for (const victim of victims) victim.kill()
    return reported
  }

  /** Starts another node, and waits until it and all the existing nodes have discovered each other. */
  async join(): Promise<number> {
    await randomPause()
    const running = new Set(this.#nodes.map(({ name }) => name))
    const newcomer = this.#starts
    const known = this.#timeUntil(
      2 * running.size,
      ({ kind, observer, peer }) =>
        kind === 'joined' && !this.#ended.has(peer) && running.has(peer) === (observer === newcomer),
    )
    await this.#add([this.#nodes[0]!.name])
    return known
  }

  /** Tells the oldest node other than the seed to leave, and waits until the rest report it as left or failed. */
  async leave(): Promise<number> {
    const [leaver] = this.#nodes.splice(1, 1) as [BenchNode]
    const reported = this.#timeUntil(
      this.#nodes.length,
      ({ kind, peer }) => (kind === 'left' || kind === 'failed') && peer === leaver.name,
    )
    this.#ended.add(leaver.name)
    leaver.leave()
    return reported
  }

  async #add(seeds: readonly string[]): Promise<void> {
    const observer = this.#starts++
    let name = ''
    const node = await this.startNode(seeds, (event) => {
      if (this.#ended.has(name)) return
      if (event.kind === 'failed' && !this.#ended.has(event.peer)) this.falseFailures += 1
      this.#events.next({ ...event, observer })
    })
    name = node.name
    this.#nodes.push(node)
  }

  /** Measures the time until `pairs` distinct (observer, peer) pairs have seen a matching event. */
  #timeUntil(pairs: number, matches: (event: Observed) => boolean): Promise<number> {
    const startMs = performance.now()
    return firstValueFrom(
      this.#events.pipe(
        filter((event) => matches(event)),
        distinct(({ observer, peer }) => `${observer} ${peer}`),
        skip(pairs - 1),
        map(() => performance.now() - startMs),
        takeUntil(timer(this.timeoutMs)),
      ),
      { defaultValue: Infinity },
    )
  }
}

/** Waits a random time, so that experiments start at a random point in the gossip round. */
const randomPause = (): Promise<void> => delay(500 + 1000 * Math.random())
