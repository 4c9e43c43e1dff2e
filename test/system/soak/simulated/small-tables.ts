/**
 * Some bounded tables of the library need hours or days to fill under the load of the soak, and until then they look like a leak. So the
 * soak runs a bundle in which they are smaller. It changes no file of the checkout.
 */
import { readFileSync } from 'node:fs'

interface Table {
  readonly path: string
  /** The constant that bounds the table. */
  readonly constant: string
  readonly size: number
}

/** Each bucket of a map keeps so many old deletions, and as many expired values. */
export const keptPerBucket = 1

/** Each table is full within two hours. */
export const smallTables: readonly Table[] = [
  { path: 'src/features/messages/delivery/directory.ts', constant: 'maxRememberedEndpoints', size: 64 },
  { path: 'src/features/rate-limit/limiter.ts', constant: 'maxCachedKeys', size: 8 },
  { path: 'src/features/shared-map/table/entry-table.ts', constant: 'keptPerBucket', size: keptPerBucket },
  { path: 'src/features/shared-map/replication/own-writes.ts', constant: 'logLength', size: 32 },
  { path: 'src/gossip/core/state/tuning.ts', constant: 'maxRequested', size: 32 },
  { path: 'src/gossip/core/state/peers/forgotten-peers.ts', constant: 'minForgottenPeers', size: 16 },
]

/** The source of a file with its smaller tables. Throws if the file no longer declares one of their constants. */
export const withSmallTables = (path: string): string => {
  let source = readFileSync(path, 'utf8')
  for (const { constant, size } of smallTables.filter((table) => table.path === path)) {
    const declaration = new RegExp(`const ${constant} = [\\d_]+$`, 'm')
    if (!declaration.test(source)) throw new Error(`${path} no longer declares ${constant}, so update small-tables.ts`)
    source = source.replace(declaration, `const ${constant} = ${size}`)
  }
  return source
}
