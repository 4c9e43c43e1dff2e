/**
 * The SQL of the store for PostgreSQL. Each call is one statement without session state, so it works behind a transaction pooler.
 *
 * States travel as `text`, because some drivers encode a `json` parameter a second time. Results are `text`, too, so they depend neither
 * on the driver's type parsers nor on the setting `extra_float_digits`.
 */
import { maxRowVersion } from './row-version.js'
import { tablesFormat } from './schema-version.js'

export type Statements = ReturnType<typeof statementsFor>

/** @param schemaName Must contain no quotes. */
export const statementsFor = (schemaName: string) => {
  const schema = `"${schemaName}"`
  const table = `${schema}.rows`
  return {
    setUp: setUp(schema),
    findTables: `SELECT 1 WHERE to_regclass('${schema}.schema_version') IS NOT NULL`,
    readVersion: `SELECT version::text FROM ${schema}.schema_version`,
    load: load(table),
    due: due(table),
    list: `SELECT id FROM ${table} WHERE type = $1 AND id > $2 AND is_live ORDER BY id LIMIT $3`,
    insert: insert(table),
    update: update(table),
    updateOne: updateOne(table),
    insertAndUpdate: `
      WITH inserted AS (${insert(table)}), updated AS (${update(table)})
      SELECT id FROM inserted UNION ALL SELECT id FROM updated`,
  }
}

/**
 * - `CREATE SCHEMA IF NOT EXISTS` would need the right to create a schema even if an operator has created it.
 * - The state is `json`, because `jsonb` would reorder its keys.
 * - `is_live` exists because an index that named `state` would be written at each save. It is not a generated column, because
 *   PostgreSQL 18 refuses to update a published table that has one in its replica identity.
 * - The trigger gives a manual UPDATE a new version, so that no process overwrites it from its cache.
 */
const setUp = (schema: string): string => `DO $$ BEGIN
  IF to_regclass('${schema}.schema_version') IS NOT NULL THEN RETURN; END IF;
  IF to_regnamespace('${schema}') IS NULL THEN CREATE SCHEMA ${schema}; END IF;
  CREATE TABLE ${schema}.schema_version (version integer PRIMARY KEY);
  INSERT INTO ${schema}.schema_version VALUES (${tablesFormat.version});
  CREATE TABLE ${schema}.rows (
    type text COLLATE "C",
    id text COLLATE "C",
    version bigint NOT NULL,
    state json,
    meta text NOT NULL,
    due_ms bigint,
    event_kind text COLLATE "C",
    event_due_ms bigint,
    is_live boolean NOT NULL DEFAULT true,
    saved_at timestamptz NOT NULL DEFAULT now(),
    PRIMARY KEY (type, id)
  );
  CREATE INDEX rows_due ON ${schema}.rows (type, due_ms) WHERE due_ms IS NOT NULL;
  CREATE INDEX rows_events ON ${schema}.rows (type, event_kind, event_due_ms) WHERE event_kind IS NOT NULL;
  CREATE INDEX rows_live ON ${schema}.rows (type, id) WHERE is_live;
  CREATE OR REPLACE FUNCTION ${schema}.renew_version() RETURNS trigger LANGUAGE plpgsql
    AS 'BEGIN NEW.version = 1 + floor(random() * ${maxRowVersion}); NEW.saved_at = now(); NEW.is_live = NEW.state IS NOT NULL; RETURN NEW; END';
  CREATE TRIGGER renew_version BEFORE UPDATE ON ${schema}.rows
    FOR EACH ROW WHEN (NEW.version = OLD.version) EXECUTE FUNCTION ${schema}.renew_version();
END $$;`

/**
 * The lateral query forces one index lookup for each id. With a join, the server would read all rows of a type that its statistics do not
 * know yet. A row with the known version comes without `state` and `meta`.
 */
const load = (table: string): string => `
  SELECT stored.id, version::text, due_ms::text AS "dueMs", event_kind AS "eventKind", event_due_ms::text AS "eventDueMs",
    CASE WHEN version <> known_version THEN state::text END AS state,
    CASE WHEN version <> known_version THEN meta END AS meta
  FROM unnest($2::text[], $3::int8[]) AS wanted (id, known_version),
    LATERAL (SELECT * FROM ${table} WHERE type = $1 AND id = wanted.id LIMIT 1) stored`

/**
 * The recursion is a loose index scan: it finds each kind of event with one lookup, however many events wait. The planner expects 100
 * kinds for each type, and would spend far longer on JIT compilation than on the query. It expects only 10 from an array.
 */
const due = (table: string): string => `
  WITH RECURSIVE types AS (SELECT unnest($1::text[]) AS name),
  kinds (type, kind) AS (
    SELECT name, (${firstKind(table, 'type = types.name AND event_kind IS NOT NULL')}) FROM types
    UNION ALL
    SELECT type, (${firstKind(table, 'type = kinds.type AND event_kind > kinds.kind')}) FROM kinds WHERE kind IS NOT NULL
  ),
  queues AS (SELECT unnest(array_agg(type)) AS type, unnest(array_agg(kind)) AS kind FROM kinds WHERE kind IS NOT NULL)
  SELECT name AS type, id, NULL AS "eventKind", due_ms::text AS "dueMs" FROM types, LATERAL (
    SELECT id, due_ms FROM ${table} WHERE type = types.name AND due_ms <= $2 ORDER BY due_ms LIMIT $3
  ) timers
  UNION ALL
  SELECT type, id, kind, event_due_ms::text FROM queues, LATERAL (
    SELECT id, event_due_ms FROM ${table}
    WHERE type = queues.type AND event_kind = queues.kind AND event_due_ms <= $2 ORDER BY event_due_ms LIMIT $3
  ) events`

const firstKind = (table: string, condition: string): string =>
  `SELECT event_kind FROM ${table} WHERE ${condition} ORDER BY event_kind LIMIT 1`

/** The fields of a write, in the order of the parameters from `$2` on. Each parameter is an array, except in `updateOne`. */
export const writeParameters = [
  'id',
  'expectedVersion',
  'version',
  'state',
  'meta',
  'dueMs',
  'eventKind',
  'eventDueMs',
] as const

const given = `
  unnest($2::text[], $3::int8[], $4::int8[], $5::text[], $6::text[], $7::int8[], $8::text[], $9::int8[])
  AS given (id, expected_version, version, state, meta, due_ms, event_kind, event_due_ms)`

const columns = 'version, state, meta, due_ms, event_kind, event_due_ms, is_live, saved_at'

const givenValues = `
  given.version, given.state::json, given.meta, given.due_ms, given.event_kind, given.event_due_ms, given.state IS NOT NULL, now()`

/** An insert waits for an open transaction that has written the same id. The order prevents a deadlock, and the timeout a long wait. */
const insert = (table: string): string => `
  INSERT INTO ${table} (type, id, ${columns})
  SELECT $1, id, ${givenValues} FROM ${given}
  WHERE expected_version = 0 AND set_config('lock_timeout', '500ms', true) IS NOT NULL
  ORDER BY id ON CONFLICT DO NOTHING RETURNING id`

/** An update skips a row that an open transaction has locked, so that this row delays no others. It looks rows up as `load` does. */
const update = (table: string): string => `
  UPDATE ${table} stored SET (${columns}) = (${givenValues})
  FROM ${given},
    LATERAL (SELECT type, id FROM ${table} WHERE type = $1 AND id = given.id FOR NO KEY UPDATE SKIP LOCKED) locked
  WHERE stored.type = locked.type AND stored.id = locked.id AND stored.version = given.expected_version
  RETURNING stored.id`

/** The most frequent save. The server plans it in a fraction of the time. */
const updateOne = (table: string): string => `
  UPDATE ${table} SET (${columns}) = ($4, $5::text::json, $6, $7, $8, $9, $5::text IS NOT NULL, now())
  WHERE type = $1 AND id = $2 AND version = $3
    AND EXISTS (SELECT FROM ${table} WHERE type = $1 AND id = $2 FOR NO KEY UPDATE SKIP LOCKED)
  RETURNING id`
