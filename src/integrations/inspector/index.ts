/**
 * `grapevine-rx/inspector` lets you monitor a node over HTTP. Requires `@prometheus-io/client` or `prom-client`.
 *
 * @see docs/guides/operations.md#the-inspector
 * @experimental
 * @module
 */
export { inspect, type Inspector, type InspectorOptions } from './inspect.js'
export type { PrometheusRegistry } from './prometheus.js'
export type { InspectedMap } from './routes.js'
