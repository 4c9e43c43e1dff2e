/**
 * Metrics and traces through OpenTelemetry: `grapevine-rx/opentelemetry`. The metrics are the same as in
 * `grapevine-rx/inspector`.
 *
 * @see docs/guides/operations.md#opentelemetry
 * @experimental
 * @module
 */
import type { BatchObservableCallback, Meter, Observable } from '@opentelemetry/api'
import type { Gossip } from '../../gossip/index.js'
import { checkNode } from '../../lib/arguments.js'
import { type Metric, nodeMetrics } from '../metrics/node-metrics.js'

export { withTracing } from './tracing.js'

/**
 * Reports a node's metrics to a meter until the node stops or you call `close` on the result. Closing is idempotent.
 *
 * @throws `LifecycleError` if the node has stopped.
 * @example observe(gossip, metrics.getMeter('grapevine-rx')) // metrics of '@opentelemetry/api'
 * @experimental
 */
export function observe(gossip: Gossip, meter: Meter): AsyncDisposable & { close(): Promise<void> } {
  checkNode('observe', gossip)
  const { metrics, counting } = nodeMetrics(gossip)
  const instruments = new Map(metrics.map((metric) => [instrumentOf(metric, meter), metric]))
  let hasEnded = false
  const report: BatchObservableCallback = (result) => {
    for (const [instrument, { read }] of instruments) {
      for (const { attributes, value } of read()) result.observe(instrument, finite(value), attributes)
    }
    // After a callback is removed, the SDK repeats its last values forever, so a stopped node could keep looking ready.
    // We therefore report one more time after stopping, when `grapevine.ready` is 0, and only then remove the callback.
    // The removal is deferred because the SDK is still iterating over its callbacks.
    if (hasEnded) queueMicrotask(() => meter.removeBatchObservableCallback(report, [...instruments.keys()]))
  }
  meter.addBatchObservableCallback(report, [...instruments.keys()])
  const end = (): Promise<void> => {
    counting.unsubscribe()
    hasEnded = true
    return Promise.resolve()
  }
  gossip.status$.subscribe({ complete: () => void end() })
  return { close: end, [Symbol.asyncDispose]: end }
}

/**
 * Replaces Infinity with -1. The OTLP/HTTP exporter would serialize Infinity as `null`, and that can make a collector
 * reject all of the application's metrics.
 */
const finite = (value: number): number => (value === Infinity ? -1 : value)

const instrumentOf = ({ name, description, unit, kind }: Metric, meter: Meter): Observable => {
  const options = { description, ...(unit === undefined ? {} : { unit }) }
  return kind === 'counter' ? meter.createObservableCounter(name, options) : meter.createObservableGauge(name, options)
}
