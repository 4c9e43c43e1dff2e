import { Counter, Gauge } from '@prometheus-io/client'
import { ConfigError } from '../../gossip/index.js'
import type { Metric } from '../metrics/node-metrics.js'

/** A `Registry` from `@prometheus-io/client` or `prom-client`. Only the members that the inspector uses are listed. */
export interface PrometheusRegistry {
  readonly contentType: string
  metrics(): Promise<string>
  getSingleMetric(name: string): unknown
  registerMetric(metric: object): void
  removeSingleMetric(name: string): void
}

/** Adds the metrics to a registry, which reads them whenever it is scraped. Returns a function that removes them. */
export const register = (metrics: readonly Metric[], registry: PrometheusRegistry): (() => void) => {
  const names = metrics.map(prometheusName)
  const taken = names.find((name) => registry.getSingleMetric(name) !== undefined)
  if (taken !== undefined) {
    throw new ConfigError(`the registry already contains ${taken}; give each inspector its own registry`)
  }
  for (const metric of metrics) {
    const { attributeNames: labelNames, read, description: help, kind } = metric
    const collect = (): void => {
      instrument.reset() // the values are already totals, so `inc` must start from zero
      for (const { attributes, value } of read()) {
        if (instrument instanceof Gauge) instrument.set(attributes, value)
        else instrument.inc(attributes, value)
      }
    }
    const options = { name: prometheusName(metric), help, labelNames, registers: [], collect }
    const instrument = kind === 'gauge' ? new Gauge(options) : new Counter(options)
    registry.registerMetric(instrument)
  }
  return () => names.forEach((name) => registry.removeSingleMetric(name))
}

/** Converts a metric name as OpenTelemetry's exporters do. Appends the unit, followed by `_total` for counters. */
export const prometheusName = ({ name, unit, kind }: Pick<Metric, 'name' | 'unit' | 'kind'>): string =>
  name.replaceAll('.', '_') + (unit === undefined ? '' : unitSuffixes[unit]) + (kind === 'counter' ? '_total' : '')

const unitSuffixes = { s: '_seconds', By: '_bytes' }
