import { Counter, Gauge, type Registry } from 'prom-client'
import { ConfigError } from '../../index.js'
import type { Metric } from '../metrics/node-metrics.js'

/** Adds the metrics to a registry, which reads them whenever it is scraped. Returns a function that removes them. */
export const register = (metrics: readonly Metric[], registry: Registry): (() => void) => {
  const names = metrics.map(prometheusName)
  const taken = names.find((name) => registry.getSingleMetric(name) !== undefined)
  if (taken !== undefined) {
    throw new ConfigError(
      `the registry already contains ${taken}: give the inspector of each node a registry of its own`,
    )
  }
  for (const metric of metrics) {
    const { attributeNames: labelNames, read, description: help, kind } = metric
    const collect = (): void => {
      instrument.reset() // `inc` adds, and the values are totals
      for (const [labels, value] of read()) {
        if (instrument instanceof Gauge) instrument.set(labels, value)
        else instrument.inc(labels, value)
      }
    }
    const options = { name: prometheusName(metric), help, labelNames, registers: [registry], collect }
    const instrument = kind === 'gauge' ? new Gauge(options) : new Counter(options)
  }
  return () => names.forEach((name) => registry.removeSingleMetric(name))
}

/** The name as the exporters of OpenTelemetry write it: with the unit, and with `_total` for a counter. */
export const prometheusName = ({ name, unit, kind }: Pick<Metric, 'name' | 'unit' | 'kind'>): string =>
  name.replaceAll('.', '_') + (unit === undefined ? '' : unitSuffixes[unit]) + (kind === 'counter' ? '_total' : '')

const unitSuffixes = { s: '_seconds', By: '_bytes' }
