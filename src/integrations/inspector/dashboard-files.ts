import { readFile } from 'node:fs/promises'
import { HttpError } from './access.js'

/**
 * Returns a gzipped dashboard file built by `scripts/build-dashboard.mjs`.
 *
 * Only used when running from source. `scripts/build.mjs` replaces this module with one that embeds the files, because
 * an application's bundler wouldn't include files that we read from disk.
 */
export const dashboardFile = (name: string): Promise<Buffer> =>
  readFile(new URL(`../../../dist/dashboard/${name}.gz`, import.meta.url)).catch(() => {
    throw new HttpError(404, 'the dashboard has not been built; run: npm run build')
  })
