import { ConfigError } from '../../lib/errors.js'
import { Format } from '../../gossip/for-features.js'

/** The tables of the stores for PostgreSQL and SQLite. Each database records their version in a table of its own. */
export const tablesFormat = new Format('store-tables', 1)

/** @throws `ConfigError` that names both versions, unless this release can use the tables. */
export const checkSchemaVersion = (subject: string, version: number | undefined): void => {
  if (version === tablesFormat.version) return
  throw new ConfigError(tablesFormat.explain({ subject, version, consequence: 'this process does not use the store' }))
}
