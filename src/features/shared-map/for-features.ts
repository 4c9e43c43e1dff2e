// All that other features may import from this one. It is not published.
export { type MapEntry, maxDepth } from './entries.js'
export { MapReplica } from './replica.js'
