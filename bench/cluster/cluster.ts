import { setTimeout as delay } from 'node:timers/promises'
import { distinct, filter, firstValueFrom, map, skip, Subject, takeUntil, timer } from 'rxjs'
import type { BenchNode, NodeEvent, StartNode } from '../lib/systems.js'

const timeoutMs = 90_000

/** Nodes on real sockets in this process. Each experiment returns its time in milliseconds, or `Infinity` after a timeout. */
export class Cluster {
  /** Reports that a live node has failed. */
  falseFailures = 0
  readonly #nodes: BenchNode[] = []
  readonly #killed = new Set<string>()
  readonly #events = new Subject<NodeEvent & { readonly observer: number }>()

  constructor(private readonly startNode: StartNode) {}

  /** Starts a seed and then the other nodes, and waits until all know each other. */
  async start(size: number): Promise<number> {
    await this.#add([])
    const known = this.#timeUntil(size * (size - 1), ({ kind }) => kind === 'joined')
    while (this.#nodes.length < size) await this.#add([this.#nodes[0]!.name])
    return known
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

  /** Kills the youngest node, and waits until all others report it. */
  async crash(): Promise<number> {
    await randomPause()
    const victim = this.#nodes.pop()!
    const reported = this.#timeUntil(this.#nodes.length, ({ kind, peer }) => kind === 'failed' && peer === victim.name)
    this.#killed.add(victim.name)
    victim.kill()
    return reported
  }

  async #add(seeds: readonly string[]): Promise<void> {
    const observer = this.#nodes.length
    const node = await this.startNode(seeds, (event) => {
      if (event.kind === 'failed' && !this.#killed.has(event.peer)) this.falseFailures += 1
      this.#events.next({ ...event, observer })
    })
    this.#nodes.push(node)
  }

  /** The time until so many different pairs of observer and peer have had a matching event. */
  #timeUntil(pairs: number, matches: (event: NodeEvent) => boolean): Promise<number> {
    const startMs = performance.now()
    return firstValueFrom(
      this.#events.pipe(
        filter((event) => matches(event)),
        distinct(({ observer, peer }) => `${observer} ${peer}`),
        skip(pairs - 1),
        map(() => performance.now() - startMs),
        takeUntil(timer(timeoutMs)),
      ),
      { defaultValue: Infinity },
    )
  }
}

/** Lets an experiment begin at a random moment of the gossip round. */
const randomPause = (): Promise<void> => delay(500 + 1000 * Math.random())
