import { setTimeout as delay } from 'node:timers/promises'
import { distinct, filter, firstValueFrom, map, skip, Subject, takeUntil, timer } from 'rxjs'
import type { BenchNode, NodeEvent, StartNode } from '../lib/systems.js'

/** An event, and the place of its observer in the order of starts. */
type Observed = NodeEvent & { readonly observer: number }

/** Nodes on real sockets. Each experiment returns its time in milliseconds, or `Infinity` after a timeout. */
export class Cluster {
  /** Reports that a live node has failed. */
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

  /** Starts a seed and then the other nodes, and waits until all know each other. */
  async start(size: number): Promise<number> {
    await this.#add([])
    const known = this.#timeUntil(size * (size - 1), ({ kind }) => kind === 'joined')
    while (this.#nodes.length < size) await this.#add([this.#nodes[0]!.name])
    return known
  }

  /** Like `start`, but all nodes after the seed start at once. */
  async coldStart(size: number): Promise<number> {
    await this.#add([])
    const known = this.#timeUntil(size * (size - 1), ({ kind }) => kind === 'joined')
    const seeds = [this.#nodes[0]!.name]
    await Promise.all(Array.from({ length: size - 1 }, () => this.#add(seeds)))
    return known
  }

  /** Lets one node after the other write a new key. Returns the share of the writes and receivers that were reached `waitMs` after the last. */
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

  /** Lets a random node write a value, and waits until all others have it. */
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

  /** Kills the youngest nodes at once, and waits until all others report each of them. */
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

  /** Starts a further node, and waits until it knows all others and they know it. */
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

  /** Lets the oldest node after the seed leave, and waits until all others report its end. */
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

  /** The time until so many different pairs of observer and peer have had a matching event. */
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

/** Lets an experiment begin at a random moment of the gossip round. */
const randomPause = (): Promise<void> => delay(500 + 1000 * Math.random())
