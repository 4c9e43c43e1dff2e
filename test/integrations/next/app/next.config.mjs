import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = dirname(fileURLToPath(import.meta.url))

const { VARIANT } = process.env

export default {
  output: 'standalone',
  outputFileTracingRoot: root,
  turbopack: { root },
  cacheComponents: VARIANT === 'components',
  // Files like `page.classic.jsx` are only included in that variant's build.
  pageExtensions: [`${VARIANT}.jsx`, `${VARIANT}.js`, 'jsx', 'js'],
  generateBuildId: () => `${VARIANT}-${Date.now()}`,
  cacheHandlers: { default: join(root, 'cache-handler.mjs') },
}
