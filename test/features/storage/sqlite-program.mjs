// Tests `sqliteStore` on a Node version that has node:sqlite. When run with `create FILE`, it just waits for a message
// from its parent and then creates the table.
import { execaNode } from 'execa'
import { RowRefusedError, sqliteStore } from 'grapevine-rx/storage'
import { checkStore } from 'grapevine-rx/testing'
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { DatabaseSync } from 'node:sqlite'
import { setImmediate } from 'node:timers'

const [task, file] = process.argv.slice(2)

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
  await sqliteStore(new DatabaseSync(file)).setUp()
  process.disconnect()
}

const checks = {
  async 'several processes create the table at once'() {
    const children = Array.from({ length: 4 }, () => execaNode(process.argv[1], ['create', file]))
    await Promise.all(children.map((child) => child.getOneMessage()))
    await Promise.all(children.map((child) => child.sendMessage('go')))
    await Promise.all(children) // rejects if any child fails
  },

  'the store keeps the rules of a store': (store) => checkStore(store),

  async 'a unique index refuses a row for good, by its name'(store, admin) {
    admin.exec(`CREATE UNIQUE INDEX one_account ON grapevine_rows (state->>'$') WHERE type = 'user'`)
    await assert.rejects(store.save('user', [write('a'), write('b')]), { code: 'ROW_REFUSED', message: /one_account/ })
  },

  async 'a table without its primary key refuses a new row for good'() {
    const database = new DatabaseSync(':memory:')
    const store = sqliteStore(database)
    database.exec(store.setUpSql.replace(/,\s+PRIMARY KEY \(type, id\)/, ''))
    await assert.rejects(store.save('any', [write('a')]), { code: 'ROW_REFUSED', message: /PRIMARY KEY/ })
  },

  async 'emptied tables are a new store'(store, admin) {
    for (const { name } of admin.prepare(`SELECT name FROM sqlite_master WHERE type = 'table'`).all())
      admin.exec(`DELETE FROM ${name}`)
    await store.setUp()
  },

  async 'a save with a rejected row says that it has written nothing'(store, admin) {
    admin.exec(`CREATE TRIGGER reject BEFORE INSERT ON grapevine_rows WHEN new.state = '13'
      BEGIN SELECT RAISE(ABORT, 'unlucky'); END`)
    await assert.rejects(store.save('rejected', [write('a'), write('b', 0, '13')]), RowRefusedError)
    assert.deepEqual(await store.load('rejected', ['a', 'b']), [])
  },

  async 'a save gives up while another process writes, and works afterwards'(store, admin) {
    admin.exec('BEGIN IMMEDIATE')
    await assert.rejects(
      store.save('busy', [write('a')]),
      (error) => /database is locked/.test(error.message) && !(error instanceof RowRefusedError),
    )
    admin.exec('ROLLBACK')
    assert.deepEqual(await store.save('busy', [write('a')]), ['a'])
  },

  async 'a save that waits for another process leaves the event loop free'(store, admin) {
    admin.exec('BEGIN IMMEDIATE')
    setImmediate(() => admin.exec('ROLLBACK'))
    assert.deepEqual(await store.save('waiting', [write('a')]), ['a'])
  },

  async 'setUp refuses a later version by name'(store, admin) {
    admin.exec('DROP VIEW grapevine_schema_version; CREATE VIEW grapevine_schema_version AS SELECT 2 AS version')
    await assert.rejects(store.setUp(), /uses version 2 .* only version 1/)
  },
}

async function checkAll() {
  const store = sqliteStore(new DatabaseSync(file))
  const admin = new DatabaseSync(file)
  for (const [title, check] of Object.entries(checks)) {
    await check(store, admin)
    console.log(title)
  }
}

await (task === 'create' ? createWhenTold() : checkAll())
