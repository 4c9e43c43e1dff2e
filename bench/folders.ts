import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

// This file runs from <cache>/<run>/bench, and the cache lies in node_modules/.cache.
const cache = join(dirname(fileURLToPath(import.meta.url)), '../..')

/** The folder of the repository. */
export const rootPath = join(cache, '../../..')

/** The folder in which the Redis client packages are installed. */
export const redisFolder = join(cache, 'redis')
/** Where the results are written. */
export const documentPath = join(rootPath, 'docs/benchmarks.md')
