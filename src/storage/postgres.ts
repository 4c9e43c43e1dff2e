import { checkValue, hasMethod, where } from '../lib/arguments.js'
import { type StoreRow, type StoreWrite, NotSavedError, type SqlStore } from './store.js'

/** The part of a `Pool` of the package `pg` that the store uses. */
export interface PostgresPool {
  query(text: string, values?: unknown[]): Promise<{ readonly rows: unknown[] }>
  on?(event: 'error', listener: () => void): unknown
}

/**
 * A store in PostgreSQL. The pool stays yours: end it after the node has left.
 *
 * @throws `ConfigError` if the argument is not a pool.
 * @see docs/guides/entity-stores.md
 * @example
 * const store = postgresStore(new pg.Pool({ connectionString, statement_timeout: 4000 }))
 * await store.createTable()
 */
export const postgresStore = (pool: PostgresPool): SqlStore => {
  checkValue('the argument of postgresStore', pool, aPool)
  // Without a listener, the pool ends the process when the server closes an idle connection. The next query reports an outage.
  pool.on?.('error', () => undefined)
  const select = async <Row>(text: string, values: unknown[]): Promise<Row[]> =>
    (await pool.query(text, values)).rows as Row[]
  const selectIds = async (text: string, values: unknown[]): Promise<string[]> =>
    (await select<{ id: string }>(text, values)).map(({ id }) => id)
  return {
    createTable: async () => {
      await pool.query(createTable)
    },
    load: async (type, ids) => (await select<RowAsText>(load, [type, ids])).map(rowOf),
    save: (type, writes) =>
      selectIds(statementFor(writes), [type, ...valuesOf(writes)]).catch((error: unknown) => {
        throw provesNoCommit(error) ? new NotSavedError(error) : error
      }),
    due: (type, nowMs, limit) => selectIds(due, [type, nowMs, limit]),
    list: (type, afterId, limit) => selectIds(list, [type, afterId, limit]),
  }
}

/** A single `Client` may be inside a transaction of the application, which could roll confirmed commands back. */
const aPool = where(
  'a Pool of the package "pg"',
  (value) => hasMethod(value, 'query') && !('processID' in Object(value)),
)

/**
 * The lock orders processes that start together, which `IF NOT EXISTS` does not. The state is `json`, because `jsonb` would reorder its
 * keys. An index that named `state` itself would be written at each save. The trigger makes a manual UPDATE a new version, which no process overwrites from its cache.
 */
const createTable = `
  DO $$ BEGIN
    PERFORM pg_advisory_xact_lock(hashtext('grapevine_entities'));
    IF EXISTS (SELECT FROM pg_tables WHERE tablename = 'grapevine_entities' AND schemaname = ANY (current_schemas(false))) THEN
      RETURN;
    END IF;
    CREATE TABLE grapevine_entities (
      type text COLLATE "C",
      id text COLLATE "C",
      version bigint NOT NULL,
      state json,
      due_ms bigint,
      meta text NOT NULL,
      is_live boolean GENERATED ALWAYS AS (state IS NOT NULL) STORED,
      PRIMARY KEY (type, id)
    );
    CREATE INDEX grapevine_entities_due ON grapevine_entities (type, due_ms) WHERE due_ms IS NOT NULL;
    CREATE INDEX grapevine_entities_live ON grapevine_entities (type, id) WHERE is_live;
    CREATE OR REPLACE FUNCTION grapevine_entities_raise_version() RETURNS trigger LANGUAGE plpgsql
      AS 'BEGIN NEW.version = OLD.version + 1; RETURN NEW; END';
    CREATE TRIGGER raise_version BEFORE UPDATE ON grapevine_entities
      FOR EACH ROW WHEN (NEW.version <= OLD.version) EXECUTE FUNCTION grapevine_entities_raise_version();
  END $$`

/** As texts, the values depend neither on the type parsers of `pg` nor on the setting `extra_float_digits`. */
const load = `
  SELECT id, version::text, state::text, due_ms::text AS "dueMs", meta
  FROM grapevine_entities WHERE type = $1 AND id = ANY ($2)`

type RowAsText = Omit<StoreRow, 'version' | 'dueMs'> & { readonly version: string; readonly dueMs: string | null }

const rowOf = ({ version, dueMs, ...texts }: RowAsText): StoreRow => ({
  ...texts,
  version: Number(version),
  dueMs: dueMs === null ? null : Number(dueMs),
})

const due = 'SELECT id FROM grapevine_entities WHERE type = $1 AND due_ms <= $2 ORDER BY due_ms LIMIT $3'

const list = 'SELECT id FROM grapevine_entities WHERE type = $1 AND id > $2 AND is_live ORDER BY id LIMIT $3'

const given = `
  unnest($2::text[], $3::int8[], $4::int8[], $5::json[], $6::int8[], $7::text[])
  AS given (id, expected_version, version, state, due_ms, meta)`

/** An insert waits for an open transaction that has written the same id. The order prevents a deadlock, and the timeout a long wait. */
const insert = `
  INSERT INTO grapevine_entities (type, id, version, state, due_ms, meta)
  SELECT $1, id, version, state, due_ms, meta FROM ${given}
  WHERE expected_version = 0 AND set_config('lock_timeout', '500ms', true) IS NOT NULL
  ORDER BY id ON CONFLICT DO NOTHING RETURNING id`

/** An update leaves out a row that an open transaction has locked, so that this row delays no others. */
const update = `
  UPDATE grapevine_entities stored
  SET version = given.version, state = given.state, due_ms = given.due_ms, meta = given.meta FROM ${given}
  WHERE stored.type = $1 AND stored.id = given.id AND stored.version = given.expected_version
    AND EXISTS (SELECT FROM grapevine_entities WHERE type = $1 AND id = given.id FOR NO KEY UPDATE SKIP LOCKED)
  RETURNING stored.id`

/** The most frequent save. The server plans it in a fraction of the time. */
const updateOne = `
  UPDATE grapevine_entities SET version = $4, state = $5, due_ms = $6, meta = $7
  WHERE type = $1 AND id = $2 AND version = $3
    AND EXISTS (SELECT FROM grapevine_entities WHERE type = $1 AND id = $2 FOR NO KEY UPDATE SKIP LOCKED)
  RETURNING id`

const isOneUpdate = (writes: readonly StoreWrite[]): boolean => writes.length === 1 && writes[0]?.expectedVersion !== 0

/** The parameters from `$2` on: a list for each column, or the values themselves for `updateOne`. */
const valuesOf = (writes: readonly StoreWrite[]): unknown[] => {
  const names = ['id', 'expectedVersion', 'version', 'state', 'dueMs', 'meta'] as const
  const columns = names.map((name) => writes.map((write) => write[name]))
  return isOneUpdate(writes) ? columns.flat() : columns
}

const insertAndUpdate = `
  WITH inserted AS (${insert}), updated AS (${update})
  SELECT id FROM inserted UNION ALL SELECT id FROM updated`

/** A save is one statement, so an error of the server undoes all of it. The shortest one that fits takes the least time to plan. */
const statementFor = (writes: readonly StoreWrite[]): string => {
  if (isOneUpdate(writes)) return updateOne
  const newRows = writes.filter(({ expectedVersion }) => expectedVersion === 0).length
  if (newRows === 0) return update
  return newRows === writes.length ? insert : insertAndUpdate
}

/**
 * The SQLSTATEs with which the server refuses a connection or rolls a statement back. Others, such as a shutdown or an I/O error, can
 * come after the commit.
 */
const refusals = /^(0A...|2....|3[DF]...|40001|40P01|4[24]...|53300|5[45]...|57014|57P03|P0...)$/

/** `pg` gives these errors no code. */
const connectTimeouts = /^(timeout exceeded when trying to connect|Connection terminated due to connection timeout)$/

const provesNoCommit = (error: unknown): boolean => {
  const { code, message, syscall, errors } = Object(error) as Partial<Record<string, unknown>>
  // Node tries each address of a host, and collects the errors.
  if (Array.isArray(errors)) return errors.length > 0 && errors.every(provesNoCommit)
  if (typeof message === 'string' && connectTimeouts.test(message)) return true
  return syscall === 'connect' || syscall === 'getaddrinfo' || (typeof code === 'string' && refusals.test(code))
}
