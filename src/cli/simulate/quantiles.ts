import type { Sample } from './measures.js'
import type { Sightings } from './watcher.js'

/** The time until a share of the nodes had seen an event. Share 0 means the first node. */
export type Quantiles = (share: number) => Sample

/** The quantiles for an event at `sinceMs`. */
export const quantilesOf = (seen: Sightings, nodeCount: number, sinceMs: number): Quantiles => {
  const times = [...seen.values()].sort((a, b) => a - b)
  return (share) => {
    const at = times[Math.max(0, Math.ceil(share * nodeCount) - 1)]
    return at === undefined ? undefined : at - sinceMs
  }
}
