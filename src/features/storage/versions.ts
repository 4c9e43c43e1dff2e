import { randomBelow } from '../../lib/pure/random.js'
import type { Namespace } from '../../gossip/index.js'
import { ConfigError } from '../../lib/errors.js'
import { Format } from '../../gossip/for-features.js'

/** Small enough that the sum in `versionAfter` stays a safe integer. */
const maxRowVersion = 2 ** 52

/**
 * Returns a row's next version: a random number from 1 to 2^52 that differs from the current version.
 *
 * Compare-and-set is only safe if versions aren't reused. A counter or clock could repeat a version after a row is
 * deleted, or after a failover drops a write that a process has already read.
 */
export const versionAfter = (version: number, { random }: Pick<Namespace, 'random'>): number =>
  ((version + randomBelow(random, maxRowVersion - 1)) % maxRowVersion) + 1

/** The table format for the PostgreSQL and SQLite stores. Each database records its version in a view. */
export const tablesFormat = new Format('store-tables', 1)

/** @throws `ConfigError` if this release doesn't support the tables' schema version. */
export const checkSchemaVersion = (subject: string, version: number | undefined): void => {
  if (version === tablesFormat.version) return
  throw new ConfigError(tablesFormat.explain({ subject, version, consequence: 'this process cannot use the store' }))
}
