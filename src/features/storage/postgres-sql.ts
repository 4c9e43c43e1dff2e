/**
 * SQL for the PostgreSQL store. Each call is a single statement with no session state, so it works behind a transaction
 * pooler.
 *
 * States are sent as `text`, because some drivers double-encode `json` parameters. Results are also `text`, so they
 * don't depend on the driver's type parsers or the `extra_float_digits` setting.
 */
import { tablesFormat } from './versions.js'

export type Statements = ReturnType<typeof statementsFor>

/** @param schemaName Must contain no quotes. */
export const statementsFor = (schemaName: string) => {
  const schema = `"${schemaName}"`
  const table = `${schema}.rows`
  return {
    setUp: setUp(schema),
    readSettings: `SELECT current_setting('server_version') AS version, current_setting('server_encoding') AS encoding`,
    findTables: `SELECT 1 WHERE to_regclass('${table}') IS NOT NULL AND ${onPrimary}`,
    readVersion: `SELECT version::text FROM ${schema}.schema_version WHERE ${onPrimary}`,
    load: load(table),
    list: `SELECT id FROM ${table} WHERE type = $1 AND ${onPrimary}`,
    insert: insert(table),
    update: update(table),
    updateOne: updateOne(table),
    insertAndUpdate: `
      WITH inserted AS (${insert(table)}), updated AS (${update(table)})
      SELECT id FROM inserted UNION ALL SELECT id FROM updated`,
  }
}

/**
 * An SQL condition that is true on a primary and raises an error on a standby, whose data may be stale. Every read
 * needs this check, because a proxy can route each statement separately. Calling volatile functions also makes
 * pgpool-II pick the primary. The condition is a subquery so that it runs exactly once, even if no row matches.
 */
const onPrimary = '(SELECT CASE WHEN pg_is_in_recovery() THEN pg_current_wal_lsn() IS NULL ELSE true END)'

/**
 * Creates the schema and tables.
 * - `CREATE SCHEMA IF NOT EXISTS` would require the CREATE privilege even if the schema exists.
 * - `state` is `json`, because `jsonb` would reorder its keys.
 * - The schema version is a view, so it survives a TRUNCATE or a schema-only dump.
 */
const setUp = (schema: string): string => `DO $$ BEGIN
  IF to_regclass('${schema}.rows') IS NOT NULL THEN RETURN; END IF;
  IF to_regnamespace('${schema}') IS NULL THEN CREATE SCHEMA ${schema}; END IF;
  CREATE TABLE ${schema}.rows (
    type text COLLATE "C",
    id text COLLATE "C",
    version bigint NOT NULL,
    state json,
    meta text NOT NULL,
    PRIMARY KEY (type, id)
  );
  CREATE OR REPLACE VIEW ${schema}.schema_version AS SELECT ${tablesFormat.version} AS version;
END $$;`

/**
 * Loads rows, omitting `state` and `meta` for known versions. The lateral subquery forces one index lookup per id. With
 * a plain join, the planner would assume that a `type` missing from its statistics has very few rows, and scan them
 * all.
 */
const load = (table: string): string => `
  SELECT stored.id, version::text,
    CASE WHEN version <> known_version THEN state::text END AS state,
    CASE WHEN version <> known_version THEN meta END AS meta
  FROM unnest($2::text[], $3::int8[]) AS wanted (id, known_version),
    LATERAL (SELECT * FROM ${table} WHERE type = $1 AND id = wanted.id LIMIT 1) stored
  WHERE ${onPrimary}`

/** A write's fields in parameter order, starting at `$2`. Each parameter is an array, except in `updateOne`. */
export const writeParameters = ['id', 'expectedVersion', 'version', 'state', 'meta'] as const

const given = `
  unnest($2::text[], $3::int8[], $4::int8[], $5::text[], $6::text[])
  AS given (id, expected_version, version, state, meta)`

/**
 * Inserts new rows. An insert has to wait for any open transaction that wrote the same id, so we limit that wait with a
 * lock timeout. Sorting makes concurrent inserts take their locks in the same order, which avoids deadlocks.
 */
const insert = (table: string): string => `
  INSERT INTO ${table} (type, id, version, state, meta)
  SELECT $1, id, version, state::json, meta FROM ${given}
  WHERE expected_version = 0 AND set_config('lock_timeout', '500ms', true) IS NOT NULL
  ORDER BY id ON CONFLICT (type, id) DO NOTHING RETURNING id`

/** Skips locked rows so they don't delay the rest of the batch. Uses the same lateral lookup as `load`. */
const update = (table: string): string => `
  UPDATE ${table} stored SET (version, state, meta) = (given.version, given.state::json, given.meta)
  FROM ${given},
    LATERAL (SELECT type, id FROM ${table} WHERE type = $1 AND id = given.id FOR NO KEY UPDATE SKIP LOCKED) locked
  WHERE stored.type = locked.type AND stored.id = locked.id AND stored.version = given.expected_version
  RETURNING stored.id`

/** A fast path for the most common save, a single-row update. This statement is much cheaper to plan than `update`. */
const updateOne = (table: string): string => `
  UPDATE ${table} SET (version, state, meta) = ($4, $5::text::json, $6)
  WHERE type = $1 AND id = $2 AND version = $3
    AND EXISTS (SELECT FROM ${table} WHERE type = $1 AND id = $2 FOR NO KEY UPDATE SKIP LOCKED)
  RETURNING id`
