import type { Observable } from 'rxjs'
import type { AllOptions, GossipOptions } from '../../src/gossip/node/options/options.js'
import type { Schema, ValuesOf } from '../../src/lib/schema.js'
import { createGossip } from '../../src/gossip/node/gossip.js'
import type { GossipEnvironment } from '../../src/gossip/node/runtime/environment.js'
import type { Gossip } from '../../src/gossip/node/contract/types.js'
import { seededRandom } from '../../src/lib/random.js'
import { SimulatedCluster } from '../../src/tools/testing/simulated-cluster.js'

/** Unix ms at which virtual time begins. */
const epochMs = 1_700_000_000_000

/**
 * For tests of `createGossip`, `start()` and `stop()` themselves: the test makes and starts each node as an application
 * would, on the network and in the time of a simulated cluster. Other tests use `SimulatedCluster`, which does that for them.
 */
export class VirtualCluster {
  readonly #cluster = new SimulatedCluster({ encode: true })
  readonly network = this.#cluster.network
  readonly #nodes: Pick<Gossip<object>, 'stop'>[] = []

  /** Unix ms. */
  get nowMs(): number {
    return epochMs + this.#cluster.scheduler.now()
  }

  /** A node `name` at `name:9000`, not started. */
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
    // Only a test that replaces a part of the environment can intend an internal error.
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

  /** Lets time go by until a promise has settled. */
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

  /** Two nodes that know each other, with the same options. */
  async pair<S extends Schema = Schema>(
    options: Partial<AllOptions<S>> = {},
  ): Promise<{ a: Gossip<ValuesOf<S>>; b: Gossip<ValuesOf<S>> }> {
    const a = await this.start('a', options)
    const b = await this.start('b', { ...options, seeds: ['a:9000'] })
    this.run(5000)
    expect([...a.peers.keys(), ...b.peers.keys()]).toEqual(['b', 'a'])
    return { a, b }
  }

  /** Three nodes that know each other. */
  async trio(): Promise<Record<'a' | 'b' | 'c', Gossip>> {
    const { a, b } = await this.pair()
    const c = await this.start('c', { seeds: ['a:9000'] })
    this.run(3000)
    expect([a, b, c].map(({ peers }) => peers.size)).toEqual([2, 2, 2])
    return { a, b, c }
  }

  /** Lets time go by. */
  run(ms: number): void {
    this.#cluster.advanceBy(ms)
  }

  async stop(): Promise<void> {
    await Promise.all(this.#nodes.map((node) => node.stop()))
  }
}

/** Everything that a stream says from now on, with its end. */
export const record = <T, U = T>(stream$: Observable<T>, show: (value: T) => U = (value) => value as never): U[] => {
  const seen: unknown[] = []
  stream$.subscribe({ next: (value) => seen.push(show(value)), complete: () => seen.push('end') })
  return seen as U[]
}
