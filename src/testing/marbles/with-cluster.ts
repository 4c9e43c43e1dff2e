import { type Observable, Subscription } from 'rxjs'
import { TestScheduler } from 'rxjs/testing'
import type { Schema } from '../../api/schema.js'
import { isThenable } from '../../lib/arguments.js'
import { SimulatedCluster } from '../simulated-cluster.js'
import type { SimulatedClusterOptions } from '../simulated-cluster-options.js'
import { compare, type Diagram, type Moment, readDiagram } from './diagram.js'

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

const withinColumn = 1 - 1e-9

const asyncCallback =
  'the callback of withCluster must not be async: await before the test, and pass the option "cluster"'

/**
 * Runs a marble test of a whole cluster. The callback defines the timeline and the expected streams. Virtual time then
 * advances to the end of the longest diagram. A mismatch throws an `Error` that shows both diagrams.
 *
 * Operators like `debounceTime` run in the same virtual time, without a scheduler argument, as in `TestScheduler.run`. The function is
 * synchronous and works with any test runner. At time 0 the nodes know each other.
 *
 * @example
 * withCluster({ nodes: ['a', 'b'], columnMs: 1000 }, ({ cluster, timeline, expectStream }) => {
 *   timeline('                                  ---k----------------------', { k: () => cluster.crash('a') })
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
  const testScheduler = new TestScheduler(() => undefined) // the stage compares the events
  const stage = new ClusterStage(cluster, columnMs)
  testScheduler.run(({ flush }) => {
    stage.subscriptions.add(cluster.follow(testScheduler, Infinity))
    try {
      // TypeScript accepts an async function where the return type is void.
      const drawing: (stage: ClusterStage<S>) => unknown = draw
      if (isThenable(drawing(stage))) throw new TypeError(asyncCallback)
      testScheduler.maxFrames = stage.lengthMs
      testScheduler.schedule(() => undefined, stage.lengthMs) // time passes even if no timer is left
      flush()
    } finally {
      stage.subscriptions.unsubscribe()
    }
  })
  const failures = stage.checks.flatMap((check) => check() ?? [])
  if (failures.length > 0) throw new Error(failures.join('\n\n'))
}

/** The helpers that `withCluster` passes to its callback. */
export class ClusterStage<S extends object = Schema> {
  /** @internal The duration of the longest diagram. */
  lengthMs = 0
  /** @internal Each describes how one stream differs from its diagram. */
  readonly checks: (() => string | undefined)[] = []
  /** @internal */
  readonly subscriptions = new Subscription()
  readonly #startMs: number

  /** @internal */
  constructor(
    readonly cluster: SimulatedCluster<S>,
    private readonly columnMs: number,
  ) {
    this.#startMs = cluster.scheduler.now()
  }

  /** What happens when: each letter of the diagram names a function to call. May be called several times. */
  readonly timeline = (marbles: string, actions: Readonly<Record<string, () => unknown>>): void => {
    const { moments, lengthMs } = readDiagram(marbles, this.columnMs)
    this.lengthMs = Math.max(this.lengthMs, lengthMs)
    for (const { atMs, symbol = '' } of moments.filter(({ kind }) => kind === 'next')) {
      const action = actions[symbol]
      if (typeof action !== 'function') throw new TypeError(`"${marbles}": no action is given for "${symbol}"`)
      this.cluster.scheduler.schedule(() => void action(), atMs)
    }
  }

  /** Subscribes at once. The events are compared after the timeline has ended. */
  readonly expectStream = (stream$: Observable<unknown>, options: ExpectOptions = {}): StreamExpectation => {
    const { withinMs = this.columnMs * withinColumn, label = `stream ${this.checks.length + 1}` } = options
    const { scheduler } = this.cluster
    const received: Moment[] = []
    const take = (kind: Moment['kind']) => (value?: unknown) =>
      received.push({ atMs: scheduler.now() - this.#startMs, kind, value })
    this.subscriptions.add(stream$.subscribe({ next: take('next'), error: take('error'), complete: take('complete') }))
    let drawn: Diagram | undefined
    this.checks.push(() =>
      drawn === undefined
        ? `${label}: nothing is drawn for it: call toBe('...') on what expectStream returns`
        : compare({ label, expected: drawn.moments, received, withinMs }),
    )
    return {
      toBe: (marbles, values) => {
        drawn = readDiagram(marbles, this.columnMs, values)
        // The last event may be late, too.
        this.lengthMs = Math.max(this.lengthMs, drawn.lengthMs, (drawn.moments.at(-1)?.atMs ?? 0) + withinMs)
      },
    }
  }
}
