/**
 * The SQL of the store for PostgreSQL. Each call is one statement without session state, so it works behind a transaction pooler.
 *
 * States travel as `text`, because some drivers encode a `json` parameter a second time. Results are `text`, too, so they depend neither
 * on the driver's type parsers nor on the setting `extra_float_digits`.
 */
import { tablesFormat } from './versions.js'

export type Statements = ReturnType<typeof statementsFor>

/** @param schemaName Must contain no quotes. */
export const statementsFor = (schemaName: string) => {
  const schema = `"${schemaName}"`
  const table = `${schema}.rows`
  return {
    setUp: setUp(schema),
    readEncoding: `SELECT current_setting('server_encoding') AS encoding`,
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
 * A condition that is true on a primary, and raises an error on a standby, which may lack commits. Each read needs it, because a proxy may
 * choose a server for each statement. pgpool-II sees its volatile functions, and chooses the primary. As a subquery, it runs exactly once,
 * even if no row matches.
 */
const onPrimary = '(SELECT CASE WHEN pg_is_in_recovery() THEN pg_current_wal_lsn() IS NULL ELSE true END)'

/**
 * - `CREATE SCHEMA IF NOT EXISTS` would need the right to create a schema even if an operator has created it.
 * - The state is `json`, because `jsonb` would reorder its keys.
 * - The version of the tables is a view, so that it survives a TRUNCATE and a copy without data.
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
 * The lateral query forces one index lookup for each id. With a join, the server would read all rows of a type that its statistics do not
 * know yet. A row with the known version comes without `state` and `meta`.
 */
const load = (table: string): string => `
  SELECT stored.id, version::text,
    CASE WHEN version <> known_version THEN state::text END AS state,
    CASE WHEN version <> known_version THEN meta END AS meta
  FROM unnest($2::text[], $3::int8[]) AS wanted (id, known_version),
    LATERAL (SELECT * FROM ${table} WHERE type = $1 AND id = wanted.id LIMIT 1) stored
  WHERE ${onPrimary}`

/** The fields of a write, in the order of the parameters from `$2` on. Each parameter is an array, except in `updateOne`. */
export const writeParameters = ['id', 'expectedVersion', 'version', 'state', 'meta'] as const

const given = `
  unnest($2::text[], $3::int8[], $4::int8[], $5::text[], $6::text[])
  AS given (id, expected_version, version, state, meta)`

/** An insert waits for an open transaction that has written the same id. The order prevents a deadlock, and the timeout a long wait. */
const insert = (table: string): string => `
  INSERT INTO ${table} (type, id, version, state, meta)
  SELECT $1, id, version, state::json, meta FROM ${given}
  WHERE expected_version = 0 AND set_config('lock_timeout', '500ms', true) IS NOT NULL
  ORDER BY id ON CONFLICT (type, id) DO NOTHING RETURNING id`

/** An update skips a row that an open transaction has locked, so that this row delays no others. It looks rows up as `load` does. */
const update = (table: string): string => `
  UPDATE ${table} stored SET (version, state, meta) = (given.version, given.state::json, given.meta)
  FROM ${given},
    LATERAL (SELECT type, id FROM ${table} WHERE type = $1 AND id = given.id FOR NO KEY UPDATE SKIP LOCKED) locked
  WHERE stored.type = locked.type AND stored.id = locked.id AND stored.version = given.expected_version
  RETURNING stored.id`

/** The most frequent save. The server plans it in a fraction of the time. */
const updateOne = (table: string): string => `
  UPDATE ${table} SET (version, state, meta) = ($4, $5::text::json, $6)
  WHERE type = $1 AND id = $2 AND version = $3
    AND EXISTS (SELECT FROM ${table} WHERE type = $1 AND id = $2 FOR NO KEY UPDATE SKIP LOCKED)
  RETURNING id`
