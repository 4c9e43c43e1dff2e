import type { Observable } from 'rxjs'
import type { AllOptions, GossipOptions } from '../../src/gossip/node/options/options.js'
import type { Schema, ValuesOf } from '../../src/lib/schema.js'
import { createGossip } from '../../src/gossip/node/gossip.js'
import type { GossipEnvironment } from '../../src/gossip/node/runtime/environment.js'
import type { Gossip } from '../../src/gossip/node/contract/types.js'
import { seededRandom } from '../../src/lib/random.js'
import { SimulatedCluster } from '../../src/tools/testing/simulated-cluster.js'

/** The Unix time, in milliseconds, at which virtual time starts. */
const epochMs = 1_700_000_000_000

/**
 * A cluster for testing `createGossip`, `start()` and `stop()` themselves. The test creates and starts each node as an
 * application would, but on a simulated network and clock. Other tests use `SimulatedCluster`, which does that for
 * them.
 */
export class VirtualCluster {
  readonly #cluster = new SimulatedCluster({ encode: true })
  readonly network = this.#cluster.network
  readonly #nodes: Pick<Gossip<object>, 'stop'>[] = []

  /** The current virtual time, in Unix milliseconds. */
  get nowMs(): number {
    return epochMs + this.#cluster.scheduler.now()
  }

  /** Creates a node called `name` at `name:9000`, without starting it. */
  make<S extends Schema = Schema>(
    name: string,
    options: Partial<AllOptions<S>> = {},
    environment: Partial<GossipEnvironment> = {},
  ): Gossip<ValuesOf<S>> {
    const { scheduler } = this.#cluster
    const given = { cluster: 'test', name, host: name, port: 9000, ...options } as GossipOptions
    const gossip = createGossip<ValuesOf<S>>(given, {
      scheduler,
      transport: this.network.transport(),
      clock: () => ({ monotonicMs: scheduler.now(), wallMs: this.nowMs }),
      random: seededRandom(this.#nodes.length),
      ...environment,
    })
    // Fail on internal errors, unless the test overrides part of the environment and so may be causing one on purpose.
    if (Object.keys(environment).length === 0) {
      gossip.diagnostics$.subscribe((diagnostic) => expect(diagnostic).not.toMatchObject({ kind: 'internal-error' }))
    }
    this.#nodes.push(gossip)
    return gossip
  }

  async start<S extends Schema = Schema>(
    name: string,
    options: Partial<AllOptions<S>> = {},
  ): Promise<Gossip<ValuesOf<S>>> {
    const gossip = this.make(name, options)
    await this.until(gossip.start())
    return gossip
  }

  /** Advances time until the promise settles. */
  async until<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false
    const settle = (): void => {
      isSettled = true
    }
    void promise.then(settle, settle)
    await new Promise(setImmediate)
    const elapsedMs = await this.#cluster.runUntilAsync(() => isSettled, 60_000, 1)
    if (elapsedMs === undefined) throw new Error('the promise is still pending after a minute of virtual time')
    return promise
  }

  /** Starts two nodes with the same options, and waits until they know each other. */
  async pair<S extends Schema = Schema>(
    options: Partial<AllOptions<S>> = {},
  ): Promise<{ a: Gossip<ValuesOf<S>>; b: Gossip<ValuesOf<S>> }> {
    const a = await this.start('a', options)
    const b = await this.start('b', { ...options, seeds: ['a:9000'] })
    this.run(5000)
    expect([...a.peers.keys(), ...b.peers.keys()]).toEqual(['b', 'a'])
    return { a, b }
  }

  /** Starts three nodes, and waits until they know each other. */
  async trio(): Promise<Record<'a' | 'b' | 'c', Gossip>> {
    const { a, b } = await this.pair()
    const c = await this.start('c', { seeds: ['a:9000'] })
    this.run(3000)
    expect([a, b, c].map(({ peers }) => peers.size)).toEqual([2, 2, 2])
    return { a, b, c }
  }

  /** Advances virtual time. */
  run(ms: number): void {
    this.#cluster.advanceBy(ms)
  }

  async stop(): Promise<void> {
    await Promise.all(this.#nodes.map((node) => node.stop()))
  }
}

/** Collects a stream's emissions into an array, and appends `'end'` when it completes. */
export const record = <T, U = T>(stream$: Observable<T>, show: (value: T) => U = (value) => value as never): U[] => {
  const seen: unknown[] = []
  stream$.subscribe({ next: (value) => seen.push(show(value)), complete: () => seen.push('end') })
  return seen as U[]
}
