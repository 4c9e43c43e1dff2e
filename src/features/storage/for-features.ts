// The internal API that other features may import. Not a public entry point.
export type { LoadedRows } from './guarded-store.js'
export type { IdentityVerdict } from './identity.js'
export { LeaseWatch, maxAgeStepMs } from './lease-watch.js'
export * from './store-client.js'
export { aStore, type Store, type StoreRow, type StoreWrite } from './store.js'
