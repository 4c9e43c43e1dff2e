import { randomBelow } from '../../lib/pure/random.js'
import type { Namespace } from '../../gossip/index.js'
import { ConfigError } from '../../lib/errors.js'
import { Format } from '../../gossip/for-features.js'

/** Small enough that the sum in `versionAfter` stays a safe integer. */
const maxRowVersion = 2 ** 52

/**
 * The version for the next write of a row: a random number from 1 to 2^52, other than the present one.
 *
 * Compare-and-set is only safe if a version never stands for two different contents. A counter or a clock could repeat a version after a
 * row was deleted, or after a failover has dropped a write that a process has already read.
 */
export const versionAfter = (version: number, { random }: Pick<Namespace, 'random'>): number =>
  ((version + randomBelow(random, maxRowVersion - 1)) % maxRowVersion) + 1

/** The tables of the stores for PostgreSQL and SQLite. Each database records their version in a table of its own. */
export const tablesFormat = new Format('store-tables', 1)

/** @throws `ConfigError` that names both versions, unless this release can use the tables. */
export const checkSchemaVersion = (subject: string, version: number | undefined): void => {
  if (version === tablesFormat.version) return
  throw new ConfigError(tablesFormat.explain({ subject, version, consequence: 'this process does not use the store' }))
}
