/**
 * `grapevine-rx/inspector` lets you monitor a node over HTTP. Requires the `prom-client` package.
 *
 * @see docs/guides/operations.md#the-inspector
 * @experimental
 * @module
 */
export { inspect, type Inspector, type InspectorOptions } from './inspect.js'
export type { InspectedMap } from './routes.js'
