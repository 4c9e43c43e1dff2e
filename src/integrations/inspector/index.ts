/**
 * Watches one node over HTTP: `grapevine-rx/inspector`. Needs the package `prom-client`.
 *
 * @see docs/guides/operations.md
 * @module
 */
export { inspect, type Inspector } from './inspect.js'
export type { InspectedMap, InspectorOptions } from './options.js'
