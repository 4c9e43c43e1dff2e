// Tests `sqliteStore` with a client's connections: `check CLIENT FILE`. When run with `create CLIENT FILE`, it just waits
// for a message from its parent and then creates the table.
import BetterSqlite from 'better-sqlite3'
import { execaNode } from 'execa'
import { RowRefusedError, sqliteStore } from 'grapevine-rx/storage'
import { checkStore } from 'grapevine-rx/testing'
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { DatabaseSync } from 'node:sqlite'
import { setImmediate } from 'node:timers'

const [task, client, file] = process.argv.slice(2)
const Database = { 'node:sqlite': DatabaseSync, 'better-sqlite3': BetterSqlite }[client]

const write = (id, expectedVersion = 0, state = '1') => ({
  id,
  expectedVersion,
  version: expectedVersion + 1,
  state,
  meta: '{}',
})

async function createWhenTold() {
  process.send('ready')
  await once(process, 'message')
  await sqliteStore(new Database(file)).setUp()
  process.disconnect()
}

const checks = {
  async 'several processes can create the table concurrently'() {
    const children = Array.from({ length: 4 }, () => execaNode(process.argv[1], ['create', client, file]))
    await Promise.all(children.map((child) => child.getOneMessage()))
    await Promise.all(children.map((child) => child.sendMessage('go')))
    await Promise.all(children) // rejects if any child fails
  },

  'the store passes checkStore': (store) => checkStore(store),

  async 'save rejects with ROW_REFUSED and names the index if a unique index is violated'(store, admin) {
    admin.exec(`CREATE UNIQUE INDEX one_account ON grapevine_rows (state->>'$') WHERE type = 'user'`)
    await assert.rejects(store.save('user', [write('a'), write('b')]), { code: 'ROW_REFUSED', message: /one_account/ })
  },

  async 'save rejects with ROW_REFUSED if the table has no primary key'() {
    const database = new Database(':memory:')
    const store = sqliteStore(database)
    database.exec(store.setUpSql.replace(/,\s+PRIMARY KEY \(type, id\)/, ''))
    await assert.rejects(store.save('any', [write('a')]), { code: 'ROW_REFUSED', message: /PRIMARY KEY/ })
  },

  async 'setUp succeeds after every table has been emptied'(store, admin) {
    for (const { name } of admin.prepare(`SELECT name FROM sqlite_master WHERE type = 'table'`).all())
      admin.exec(`DELETE FROM ${name}`)
    await store.setUp()
  },

  async 'save rejects with RowRefusedError and writes nothing if a trigger aborts one row'(store, admin) {
    admin.exec(`CREATE TRIGGER reject BEFORE INSERT ON grapevine_rows WHEN new.state = '13'
      BEGIN SELECT RAISE(ABORT, 'unlucky'); END`)
    await assert.rejects(store.save('rejected', [write('a'), write('b', 0, '13')]), RowRefusedError)
    assert.deepEqual(await store.load('rejected', ['a', 'b']), [])
  },

  async 'save fails while another connection holds the write lock, and succeeds once it is released'(store, admin) {
    admin.exec('BEGIN IMMEDIATE')
    await assert.rejects(
      store.save('busy', [write('a')]),
      (error) => /database is locked/.test(error.message) && !(error instanceof RowRefusedError),
    )
    admin.exec('ROLLBACK')
    assert.deepEqual(await store.save('busy', [write('a')]), ['a'])
  },

  async 'save waits for the write lock without blocking the event loop'(store, admin) {
    admin.exec('BEGIN IMMEDIATE')
    setImmediate(() => admin.exec('ROLLBACK'))
    assert.deepEqual(await store.save('waiting', [write('a')]), ['a'])
  },

  async 'setUp rejects a newer schema version, and names both versions'(store, admin) {
    admin.exec('DROP VIEW grapevine_schema_version; CREATE VIEW grapevine_schema_version AS SELECT 2 AS version')
    await assert.rejects(store.setUp(), /uses version 2 .* only version 1/)
  },
}

async function checkAll() {
  const store = sqliteStore(new Database(file))
  const admin = new Database(file)
  for (const [title, check] of Object.entries(checks)) {
    await check(store, admin)
    console.log(title)
  }
}

await (task === 'create' ? createWhenTold() : checkAll())
