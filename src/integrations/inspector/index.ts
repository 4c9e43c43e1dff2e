/**
 * Watches one node over HTTP: `grapevine-rx/inspector`. Needs the package `prom-client`.
 *
 * @see docs/guides/operations.md
 * @experimental
 * @module
 */
export { inspect, type Inspector, type InspectorOptions } from './inspect.js'
export type { InspectedMap } from './routes.js'
