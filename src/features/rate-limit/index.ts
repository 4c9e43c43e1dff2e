/**
 * One rate limit for the whole cluster: stores for `express-rate-limit` and `@nestjs/throttler`. It imports neither.
 *
 * @see docs/guides/rate-limit.md
 * @experimental
 * @module
 */
export type { RateLimitOptions } from './rate-limit.js'
export { type ClientInfo, createRateLimitStore, type RateLimitStore } from './express.js'
export { createThrottlerStorage, type GossipThrottlerStorage } from './throttler.js'
