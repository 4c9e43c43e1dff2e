import { Counter, Gauge, type Registry } from 'prom-client'
import { ConfigError } from '../../index.js'
import { type Metric, prometheusName } from '../metrics/metric.js'

/** Adds the metrics to a registry, which reads them whenever it is scraped. Returns a function that removes them. */
export const register = (metrics: readonly Metric[], registry: Registry): (() => void) => {
  const names = metrics.map(prometheusName)
  const taken = names.find((name) => registry.getSingleMetric(name) !== undefined)
  if (taken !== undefined) {
    throw new ConfigError(
      `the registry already contains ${taken}: give the inspector of each node a registry of its own`,
    )
  }
  for (const metric of metrics) add(metric, registry)
  return () => names.forEach((name) => registry.removeSingleMetric(name))
}

const add = (metric: Metric, registry: Registry): void => {
  const { attribute, read, description, kind } = metric
  const name = prometheusName(metric)
  const labelNames = attribute === undefined ? [] : [attribute]
  const labelsOf = (of: string | undefined): Record<string, string> =>
    attribute === undefined || of === undefined ? {} : { [attribute]: of }
  const configuration = { name, help: description, labelNames, registers: [registry] }
  if (kind === 'gauge') {
    new Gauge({
      ...configuration,
      collect() {
        for (const { of, value } of read()) this.set(labelsOf(of), value)
      },
    })
  } else {
    new Counter({
      ...configuration,
      collect() {
        this.reset() // `inc` adds, and the samples are totals
        for (const { of, value } of read()) this.inc(labelsOf(of), value)
      },
    })
  }
}
