// Tests `sqliteStore` with a file path. To simulate a Node version without `node:sqlite`, we disable that module with a
// flag.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { buildSync } from 'esbuild'
import { execaSync } from 'execa'
import { nodeWithSqlite } from '../../support/node-versions.js'

const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-sqlite-'))
const node = nodeWithSqlite()

// The program under test. SQLite deletes its write-ahead log when the last connection closes, so the log tells us
// whether the file is open.
const contents = `
  import { existsSync } from 'node:fs'
  import { createGossip } from 'grapevine-rx'
  import { createSharedMap } from 'grapevine-rx/shared-map'
  import { sqliteStore, storeSeeds } from 'grapevine-rx/storage'

  const file = process.argv[2]
  const store = sqliteStore(file)
  const useUntil = async (end) => {
    const gossip = createGossip({ cluster: 'sqlite', seeds: storeSeeds(store) })
    const counters = createSharedMap(gossip, 'counters', { store })
    await gossip.start()
    await counters.ready()
    const count = (counters.get('x') ?? 0) + 1
    counters.set('x', count)
    await counters.replicated()
    const wasOpen = existsSync(file + '-wal')
    await gossip[end]()
    console.log(JSON.stringify({ count, wasOpen, isOpen: existsSync(file + '-wal') }))
  }
  useUntil('leave').then(() => useUntil('stop'))`

const run = (file: string, ...flags: string[]) =>
  execaSync(node, [...flags, 'program.cjs', file], { cwd: folder, reject: false })

beforeAll(() => {
  const stdin = { contents, resolveDir: resolve() }
  buildSync({ stdin, tsconfig: 'tsconfig.json', bundle: true, platform: 'node', outfile: join(folder, 'program.cjs') })
})

afterAll(() => rmSync(folder, { recursive: true }))

test('sqliteStore closes its file when the node stops, and reopens it for the next node', () => {
  const expected = [1, 2].map((count) => JSON.stringify({ count, wasOpen: true, isOpen: false }))
  expect(run('app.db')).toMatchObject({ stdout: expected.join('\n'), exitCode: 0 })
})

test("sqliteStore includes the path in the error when it can't open its file", () => {
  expect(run('missing/app.db').stderr).toMatch(/sqliteStore cannot open .*missing.*: unable to open/)
  expect(run('/missing/env=prod/app.db').stderr).toContain('cannot open "/missing/env=prod/app.db"')
})

test("without node:sqlite, sqliteStore asks for better-sqlite3 and loads the app's copy once it's installed", () => {
  expect(run('app.db', '--no-experimental-sqlite').stderr).toContain('or run "npm install better-sqlite3@12"')

  // Use a stub, because the real package can take minutes to compile.
  mkdirSync(join(folder, 'node_modules'))
  const driver = 'module.exports = function (path) { console.log(path); process.exit() }'
  writeFileSync(join(folder, 'node_modules/better-sqlite3.js'), driver)
  expect(run('app.db', '--no-experimental-sqlite').stdout).toMatch(/app\.db$/)
})
