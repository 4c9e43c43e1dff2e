import { defer, EMPTY, retry, throwError, timer } from 'rxjs'
import { checkValue, hasMethod, where } from '../lib/arguments.js'
import { type StoreRow, type StoreWrite, NotSavedError, type SqlStore } from './store.js'

/** The part of a `DatabaseSync` of `node:sqlite`, or of a `Database` of better-sqlite3, that the store uses. */
export interface SqliteDatabase {
  exec(sql: string): unknown
  prepare(sql: string): { all(...values: (string | number | null)[]): unknown[] }
}

/**
 * A store in SQLite, for the processes of one machine. Give it a connection of its own: it runs transactions, and sets `synchronous` and
 * `busy_timeout`. The connection stays yours: close it after the node has left.
 *
 * @throws `ConfigError` if the argument is not a database.
 * @see docs/guides/entity-stores.md
 * @example
 * const store = sqliteStore(new DatabaseSync('entities.db'))
 * await store.createTable()
 */
export const sqliteStore = (database: SqliteDatabase): SqlStore => {
  checkValue('the argument of sqliteStore', database, aDatabase)
  const connection = new Connection(database)
  return {
    createTable: () => connection.createTable(),
    load: (type, ids) => ids.flatMap((id) => connection.select<StoreRow>(load, type, id)),
    save: (type, writes) => connection.save(type, writes),
    due: (type, nowMs, limit) => connection.selectIds(due, type, nowMs, limit),
    list: (type, afterId, limit) => connection.selectIds(list, type, afterId, limit),
  }
}

const aDatabase = where('a database of node:sqlite or better-sqlite3', (value) => hasMethod(value, 'prepare'))

/** SQLite blocks the event loop while it waits for another process, so it must give up long before peers suspect this node. */
const busyTimeoutMs = 200
const createRetryMs = 50
const maxCreateRetries = 100

/** A connection with its prepared statements. */
class Connection {
  /** A statement is prepared at its first use, because the table may not exist before. */
  readonly #statements = new Map<string, ReturnType<SqliteDatabase['prepare']>>()
  #isSynchronous = false

  constructor(private readonly database: SqliteDatabase) {
    database.exec(`PRAGMA busy_timeout = ${busyTimeoutMs}`)
  }

  /** The change to a write-ahead log fails at once if another process is making it, too. */
  createTable(): Promise<void> {
    const created$ = defer(() => {
      this.database.exec('PRAGMA journal_mode = WAL')
      this.#inTransaction(() => this.database.exec(createTable))
      return EMPTY
    })
    const pause$ = (error: Error) =>
      error.message.includes('database is locked') ? timer(createRetryMs) : throwError(() => error)
    return created$.pipe(retry({ count: maxCreateRetries, delay: pause$ })).forEach(() => undefined)
  }

  select<Row>(sql: string, ...values: (string | number | null)[]): Row[] {
    const statement = this.#statements.get(sql) ?? this.database.prepare(sql)
    this.#statements.set(sql, statement)
    return statement.all(...values) as Row[]
  }

  selectIds(sql: string, ...values: (string | number | null)[]): string[] {
    return this.select<{ id: string }>(sql, ...values).map(({ id }) => id)
  }

  save(type: string, writes: readonly StoreWrite[]): string[] {
    const write = ({ id, expectedVersion, version, state, dueMs, meta }: StoreWrite): string[] =>
      expectedVersion === 0
        ? this.selectIds(insert, version, state, dueMs, meta, type, id)
        : this.selectIds(update, version, state, dueMs, meta, type, id, expectedVersion)
    return this.#inTransaction(() => writes.flatMap(write))
  }

  /** Only a failed commit leaves in doubt what was written. */
  #inTransaction<T>(work: () => T): T {
    let isCommitting = false
    try {
      this.#syncEachCommit()
      this.database.exec('BEGIN IMMEDIATE')
    } catch (error) {
      throw new NotSavedError(error)
    }
    try {
      const result = work()
      isCommitting = true
      this.database.exec('COMMIT')
      return result
    } catch (error) {
      this.#rollBack()
      throw isCommitting ? error : new NotSavedError(error)
    }
  }

  /** With a write-ahead log, better-sqlite3 would lose the last commits in a power cut. The setting needs a lock, so it may fail. */
  #syncEachCommit(): void {
    if (!this.#isSynchronous) this.database.exec('PRAGMA synchronous = FULL')
    this.#isSynchronous = true
  }

  #rollBack(): void {
    try {
      this.database.exec('ROLLBACK')
    } catch {
      // After some errors, such as a full disk, SQLite has rolled back by itself.
    }
  }
}

/** The trigger makes a manual UPDATE a new version, which no process overwrites from its cache. */
const createTable = `
  CREATE TABLE IF NOT EXISTS grapevine_entities (
    type TEXT NOT NULL,
    id TEXT NOT NULL,
    version INTEGER NOT NULL,
    state TEXT,
    due_ms INTEGER,
    meta TEXT NOT NULL,
    PRIMARY KEY (type, id)
  );
  CREATE INDEX IF NOT EXISTS grapevine_entities_due ON grapevine_entities (type, due_ms) WHERE due_ms IS NOT NULL;
  CREATE INDEX IF NOT EXISTS grapevine_entities_live ON grapevine_entities (type, id) WHERE state IS NOT NULL;
  CREATE TRIGGER IF NOT EXISTS grapevine_entities_raise_version AFTER UPDATE ON grapevine_entities
  WHEN new.version <= old.version BEGIN
    UPDATE grapevine_entities SET version = old.version + 1 WHERE rowid = new.rowid;
  END`

const load = 'SELECT id, version, state, due_ms AS dueMs, meta FROM grapevine_entities WHERE type = ? AND id = ?'

const due = 'SELECT id FROM grapevine_entities WHERE type = ? AND due_ms <= ? ORDER BY due_ms LIMIT ?'

const list = `
  SELECT id FROM grapevine_entities INDEXED BY grapevine_entities_live
  WHERE type = ? AND id > ? AND state IS NOT NULL ORDER BY id LIMIT ?`

const insert = `
  INSERT INTO grapevine_entities (version, state, due_ms, meta, type, id) VALUES (?, ?, ?, ?, ?, ?)
  ON CONFLICT DO NOTHING RETURNING id`

const update = `
  UPDATE grapevine_entities SET version = ?, state = ?, due_ms = ?, meta = ?
  WHERE type = ? AND id = ? AND version = ? RETURNING id`
