import type { Observable, Subscription } from 'rxjs'
import { TestScheduler } from 'rxjs/testing'
import type { Schema } from '../../api/schema.js'
import { isThenable } from '../../lib/arguments.js'
import { SimulatedCluster } from '../simulated-cluster.js'
import type { SimulatedClusterOptions } from '../simulated-cluster-options.js'
import type { SimulatedNetwork } from '../simulated-network.js'
import { type Action, type Actions, actionsFor } from './actions.js'
import { compare } from './compare.js'
import { type Diagram, readDiagram } from './diagram.js'
import type { Moment } from './moment.js'

/** How a cluster is set up before its time line begins. */
export interface WithClusterOptions<S extends object = Schema> extends SimulatedClusterOptions<S> {
  /** A cluster that the test has prepared, for example with `createMessages(node)`. Default: a new one with these options. */
  readonly cluster?: SimulatedCluster<S>
  /** The nodes to start; the first is the seed of the others. Default `a`, `b` and `c`, unless the cluster has nodes. */
  readonly nodes?: readonly string[]
  /** How much time one column of a diagram is. Default 1 ms, as in `TestScheduler.run`. */
  readonly columnMs?: number
  /** Whether the nodes know each other before the time line begins. Default true. */
  readonly settled?: boolean
}

/** The options of `expectStream`. */
export interface ExpectOptions {
  /** Each value may come up to this much later than drawn. Default: within its column. */
  readonly withinMs?: number
  /** The name of the stream in error messages. */
  readonly label?: string
}

/** The result of `expectStream`. */
export interface StreamExpectation {
  /**
   * Expects exactly the events of the diagram, in order and on time, until the diagram ends. Expected objects need only
   * the properties that matter.
   */
  readonly toBe: (marbles: string, values?: Readonly<Record<string, unknown>>) => void
}

/** The helpers that `withCluster` passes to its callback. */
export interface ClusterStage<S extends object = Schema> extends Actions<S> {
  readonly cluster: SimulatedCluster<S>
  readonly network: SimulatedNetwork
  /** What happens when: each letter of the diagram is an action. May be called several times. */
  readonly timeline: (marbles: string, actions: Readonly<Record<string, Action<S>>>) => void
  /** Subscribes at once. The events are compared after the timeline has ended. */
  readonly expectStream: (stream$: Observable<unknown>, options?: ExpectOptions) => StreamExpectation
}

/** The expected and the received events of a stream. */
interface Watched {
  readonly label: string
  readonly withinMs: number | undefined
  readonly received: Moment[]
  readonly subscription: Subscription
  expected: Diagram | undefined
}

/** A column lasts until just before the next one. */
const withinColumn = 1 - 1e-9

/**
 * Runs a marble test of a whole cluster. The callback defines the timeline and the expected streams. Virtual time then
 * advances to the end of the longest diagram. A mismatch throws an `Error` that shows both diagrams.
 *
 * Operators like `debounceTime` run in the same virtual time, without a scheduler argument, as in `TestScheduler.run`. The function is
 * synchronous and works with any test runner. At time 0 the nodes know each other.
 *
 * @example
 * withCluster({ nodes: ['a', 'b'], columnMs: 1000 }, ({ cluster, timeline, partition, heal, expectStream }) => {
 *   timeline('                                  ---p----------------h-----', { p: partition(['a'], ['b']), h: heal() })
 *   expectStream(cluster.gossip('b').failures$, { withinMs: 10_000 })
 *     .toBe('                                   ---f----------------------', { f: { peer: 'a:7000' } })
 * })
 */
export const withCluster = <S extends object = Schema>(
  options: WithClusterOptions<S>,
  draw: (stage: ClusterStage<S>) => void,
): void => {
  const { cluster = new SimulatedCluster<S>(options), columnMs = 1, settled = true } = options
  cluster.startMany(options.nodes ?? (cluster.names.length === 0 ? ['a', 'b', 'c'] : []))
  if (settled) cluster.runUntilSettled()
  const testScheduler = new TestScheduler(() => undefined) // `judge` compares the events
  const failures = testScheduler.run(({ flush }) => {
    const following = cluster.follow(testScheduler, Infinity)
    try {
      const { watched, lengthMs } = readStage(cluster, columnMs, draw)
      testScheduler.maxFrames = lengthMs
      testScheduler.schedule(() => undefined, lengthMs) // time passes even if no timer is left
      flush()
      for (const { subscription } of watched) subscription.unsubscribe()
      return watched.flatMap((watch) => judge(watch, columnMs) ?? [])
    } finally {
      following.unsubscribe()
    }
  })
  if (failures.length > 0) throw new Error(failures.join('\n\n'))
}

/** Calls the callback of a test. Returns its streams, and the length of its longest diagram. */
const readStage = <S extends object>(
  cluster: SimulatedCluster<S>,
  columnMs: number,
  draw: (stage: ClusterStage<S>) => void,
): { readonly watched: readonly Watched[]; readonly lengthMs: number } => {
  const startMs = cluster.scheduler.now()
  const nowMs = (): number => cluster.scheduler.now() - startMs
  const watched: Watched[] = []
  const lengths = [0]
  // TypeScript accepts an async function where the return type is void
  const drawing: (stage: ClusterStage<S>) => unknown = draw
  const drawn = drawing({
    cluster,
    network: cluster.network,
    ...actionsFor<S>(),
    timeline: (marbles, actions) => {
      const { moments, lengthMs } = readDiagram(marbles, columnMs, actions)
      lengths.push(lengthMs)
      for (const { atMs, kind, value, symbol } of moments) {
        if (kind !== 'next') continue
        if (typeof value !== 'function') throw new TypeError(`"${marbles}": no action is given for "${symbol}"`)
        cluster.scheduler.schedule(() => (value as Action<S>)(cluster), atMs)
      }
    },
    expectStream: (stream$, { withinMs, label = `stream ${watched.length + 1}` } = {}) => {
      const received: Moment[] = []
      const take = (kind: Moment['kind'], value?: unknown): void => void received.push({ atMs: nowMs(), kind, value })
      const subscription = stream$.subscribe({
        next: (value) => take('next', value),
        error: (error: unknown) => take('error', error),
        complete: () => take('complete'),
      })
      const watch: Watched = { label, withinMs, received, subscription, expected: undefined }
      watched.push(watch)
      return {
        toBe: (marbles, values) => {
          watch.expected = readDiagram(marbles, columnMs, values)
          const lastMs = watch.expected.moments.at(-1)?.atMs ?? 0
          // a completion may be late, too
          lengths.push(watch.expected.lengthMs, lastMs + allowedMs(watch, columnMs))
        },
      }
    },
  })
  if (isThenable(drawn))
    throw new TypeError(
      'the callback of withCluster must not be async: await before the test, and pass the option "cluster"',
    )
  return { watched, lengthMs: Math.max(...lengths) }
}

const judge = (watch: Watched, columnMs: number): string | undefined => {
  const { label, received, expected } = watch
  if (expected === undefined) return `${label}: nothing is drawn for it: call toBe('...') on what expectStream returns`
  return compare({ label, expected: expected.moments, received, withinMs: allowedMs(watch, columnMs) })
}

const allowedMs = ({ withinMs }: Watched, columnMs: number): number => withinMs ?? columnMs * withinColumn
