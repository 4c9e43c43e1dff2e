/**
 * The SQL of the store for PostgreSQL. Each call is one statement without session state, so it works behind a transaction pooler.
 *
 * States travel as `text`, because some drivers encode a `json` parameter a second time. Results are `text`, too, so they depend neither
 * on the driver's type parsers nor on the setting `extra_float_digits`.
 */
import { maxRowVersion, tablesFormat } from './versions.js'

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
    due: due(table),
    list: `SELECT id FROM ${table} WHERE type = $1 AND id > $2 AND is_live AND ${onPrimary} ORDER BY id LIMIT $3`,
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

const randomVersion = `1 + floor(random() * ${maxRowVersion})`

/**
 * - `CREATE SCHEMA IF NOT EXISTS` would need the right to create a schema even if an operator has created it.
 * - The state is `json`, because `jsonb` would reorder its keys.
 * - `is_live` exists because an index that named `state` would be written at each save. It is not a generated column, because
 *   PostgreSQL 18 refuses to update a published table that has one in its replica identity.
 * - The defaults let a plain INSERT import an entity. Its row is due at once, so that a process computes its timers.
 * - The trigger gives a manual UPDATE a new version, so that no process overwrites it from its cache.
 * - The version of the tables is a view, so that it survives a TRUNCATE and a copy without data.
 */
const setUp = (schema: string): string => `DO $$ BEGIN
  IF to_regclass('${schema}.rows') IS NOT NULL THEN RETURN; END IF;
  IF to_regnamespace('${schema}') IS NULL THEN CREATE SCHEMA ${schema}; END IF;
  CREATE TABLE ${schema}.rows (
    type text COLLATE "C",
    id text COLLATE "C",
    version bigint NOT NULL DEFAULT ${randomVersion},
    state json,
    meta text NOT NULL DEFAULT '{"format":1}',
    due_ms bigint DEFAULT extract(epoch FROM now()) * 1000,
    event_kind text COLLATE "C",
    event_due_ms bigint,
    is_live boolean NOT NULL DEFAULT true,
    saved_at timestamptz NOT NULL DEFAULT now(),
    PRIMARY KEY (type, id)
  );
  CREATE INDEX rows_due ON ${schema}.rows (type, due_ms) WHERE due_ms IS NOT NULL;
  CREATE INDEX rows_events ON ${schema}.rows (type, event_kind, event_due_ms) WHERE event_kind IS NOT NULL;
  CREATE INDEX rows_live ON ${schema}.rows (type, id) WHERE is_live;
  CREATE OR REPLACE FUNCTION ${schema}.renew_version() RETURNS trigger LANGUAGE plpgsql AS $body$ BEGIN
    IF NEW.state IS NULL AND OLD.state IS NOT NULL THEN
      RAISE not_null_violation USING MESSAGE =
        format('this UPDATE sets the state of %s %L to NULL; only a command may delete an entity', OLD.type, OLD.id);
    END IF;
    NEW.version = ${randomVersion};
    NEW.saved_at = now();
    NEW.is_live = NEW.state IS NOT NULL;
    RETURN NEW;
  END $body$;
  CREATE TRIGGER renew_version BEFORE UPDATE ON ${schema}.rows
    FOR EACH ROW WHEN (NEW.version = OLD.version) EXECUTE FUNCTION ${schema}.renew_version();
  CREATE OR REPLACE VIEW ${schema}.schema_version AS SELECT ${tablesFormat.version} AS version;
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
    LATERAL (SELECT * FROM ${table} WHERE type = $1 AND id = wanted.id LIMIT 1) stored
  WHERE ${onPrimary}`

/**
 * The recursion is a loose index scan: it finds each kind of event with one lookup, however many events wait. The planner expects 100
 * kinds for each type, and would spend far longer on JIT compilation than on the query. It expects only 10 from an array.
 */
const due = (table: string): string => `
  WITH RECURSIVE types AS (SELECT unnest($1::text[]) AS name WHERE ${onPrimary}),
  kinds (type, kind) AS (
    SELECT name, (${firstKind(table, 'type = types.name AND event_kind IS NOT NULL')}) FROM types
    UNION ALL
    SELECT type, (${firstKind(table, 'type = kinds.type AND event_kind > kinds.kind')}) FROM kinds WHERE kind IS NOT NULL
  ),
  queues AS (SELECT unnest(array_agg(type)) AS type, unnest(array_agg(kind)) AS kind FROM kinds WHERE kind IS NOT NULL)
  SELECT name AS type, id, NULL AS "eventKind", due_ms::text AS "dueMs" FROM types,
    LATERAL (${earliestDue(table, 'due_ms', 'type = types.name')}) timers
  UNION ALL
  SELECT type, id, kind, event_due_ms::text FROM queues,
    LATERAL (${earliestDue(table, 'event_due_ms', 'type = queues.type AND event_kind = queues.kind')}) events`

/**
 * If the planner expects fewer rows than the limit, it chooses a bitmap scan. That scan marks no dead index entries, so each poll would
 * visit all rows that have been due since the last vacuum. The inner limit is therefore hidden from the planner. The outer one keeps the
 * estimated cost below the threshold of JIT compilation.
 */
const earliestDue = (table: string, column: string, condition: string): string => `
  SELECT * FROM (
    SELECT id, ${column} FROM ${table} WHERE ${condition} AND ${column} <= $2 ORDER BY ${column} LIMIT (SELECT $3::int8)
  ) earliest LIMIT $3`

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

const columns = 'state, version, meta, due_ms, event_kind, event_due_ms, is_live, saved_at'

/** The values of the columns after `state`. */
const givenValues = `given.version, given.meta, given.due_ms, given.event_kind, given.event_due_ms, given.state IS NOT NULL, now()`

/** The server writes a large value again unless it gets the stored one itself. */
const updatedState = (text: string): string =>
  `CASE WHEN stored.state::text = ${text} THEN stored.state ELSE ${text}::json END`

/** An insert waits for an open transaction that has written the same id. The order prevents a deadlock, and the timeout a long wait. */
const insert = (table: string): string => `
  INSERT INTO ${table} (type, id, ${columns})
  SELECT $1, id, state::json, ${givenValues} FROM ${given}
  WHERE expected_version = 0 AND set_config('lock_timeout', '500ms', true) IS NOT NULL
  ORDER BY id ON CONFLICT (type, id) DO NOTHING RETURNING id`

/** An update skips a row that an open transaction has locked, so that this row delays no others. It looks rows up as `load` does. */
const update = (table: string): string => `
  UPDATE ${table} stored SET (${columns}) = (${updatedState('given.state')}, ${givenValues})
  FROM ${given},
    LATERAL (SELECT type, id FROM ${table} WHERE type = $1 AND id = given.id FOR NO KEY UPDATE SKIP LOCKED) locked
  WHERE stored.type = locked.type AND stored.id = locked.id AND stored.version = given.expected_version
  RETURNING stored.id`

/** The most frequent save. The server plans it in a fraction of the time. */
const updateOne = (table: string): string => `
  UPDATE ${table} stored SET (${columns}) = (${updatedState('$5::text')}, $4, $6, $7, $8, $9, $5::text IS NOT NULL, now())
  WHERE type = $1 AND id = $2 AND version = $3
    AND EXISTS (SELECT FROM ${table} WHERE type = $1 AND id = $2 FOR NO KEY UPDATE SKIP LOCKED)
  RETURNING id`
