import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = dirname(fileURLToPath(import.meta.url))

export default {
  output: 'standalone',
  outputFileTracingRoot: root,
  turbopack: { root },
  cacheComponents: true,
  cacheHandlers: { default: join(root, 'cache-handler.mjs') },
}
