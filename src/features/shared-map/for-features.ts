// All that other features may import from this one. It is not published.
export { type MapEntry, maxDepth } from './table/entries.js'
export { MapReplica } from './replica.js'
