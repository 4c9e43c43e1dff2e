import { readFile } from 'node:fs/promises'
import { HttpError } from './access.js'

/**
 * Returns a compressed file of the dashboard, as `scripts/build-dashboard.mjs` wrote it.
 *
 * Only the sources read from the disk. `scripts/build.mjs` replaces this module with one that contains the files, so that the dashboard
 * is part of an application's bundle.
 */
export const dashboardFile = (name: string): Promise<Buffer> =>
  readFile(new URL(`../../../dist/dashboard/${name}.gz`, import.meta.url)).catch(() => {
    throw new HttpError(404, 'the dashboard has not been built: npm run build')
  })
