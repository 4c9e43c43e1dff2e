// The only shared-map exports that other features may import. Not part of the public API.
export { type MapEntry, maxDepth } from './table/entries.js'
export { createFeatureMap } from './create-shared-map.js'
export { type MapPolicy, sharedMapPolicy } from './policy.js'
export { MapReplica } from './replica.js'
