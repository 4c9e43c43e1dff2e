/**
 * Cluster-wide rate limiting for `express-rate-limit` and `@nestjs/throttler`. Doesn't import either package.
 *
 * @see docs/guides/rate-limit.md
 * @experimental
 * @module
 */
export type { RateLimitOptions } from './rate-limit.js'
export { type ClientInfo, createRateLimitStore, type RateLimitStore } from './express.js'
export { createThrottlerStorage, type GossipThrottlerStorage } from './throttler.js'
