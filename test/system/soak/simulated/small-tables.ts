/**
 * Some of the library's bounded tables take hours or days to fill under the soak's load, and look like a leak until
 * they do. The soak therefore runs a bundle with smaller limits. The source files aren't touched.
 */
import { readFileSync } from 'node:fs'

interface Table {
  readonly path: string
  /** The name of the constant that limits the table's size. */
  readonly constant: string
  readonly size: number
}

/** How many old deletions each map bucket keeps. It keeps the same number of expired values. */
export const keptPerBucket = 1

/** The tables to shrink. At these sizes, each one fills within two hours. */
export const smallTables: readonly Table[] = [
  { path: 'src/features/messages/delivery/directory.ts', constant: 'maxRememberedEndpoints', size: 64 },
  { path: 'src/features/rate-limit/limiter.ts', constant: 'maxCachedKeys', size: 8 },
  { path: 'src/features/shared-map/table/entry-table.ts', constant: 'keptPerBucket', size: keptPerBucket },
  { path: 'src/features/shared-map/table/writer-marks.ts', constant: 'maxMarks', size: 10 },
  { path: 'src/features/shared-map/replication/own-writes.ts', constant: 'logLength', size: 32 },
  { path: 'src/gossip/core/state/tuning.ts', constant: 'maxRequested', size: 32 },
  { path: 'src/gossip/core/state/peers/forgotten-peers.ts', constant: 'minForgottenPeers', size: 16 },
]

/**
 * Returns a file's source with its table limits reduced. Throws if the file no longer declares one of the constants.
 */
export const withSmallTables = (path: string): string => {
  let source = readFileSync(path, 'utf8')
  for (const { constant, size } of smallTables.filter((table) => table.path === path)) {
    const declaration = new RegExp(`const ${constant} = [\\d_]+$`, 'm')
    if (!declaration.test(source)) throw new Error(`${path} no longer declares ${constant}, so update small-tables.ts`)
    source = source.replace(declaration, `const ${constant} = ${size}`)
  }
  return source
}
