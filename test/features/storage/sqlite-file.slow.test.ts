// Tests `sqliteStore` with a file path.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { buildSync } from 'esbuild'
import { execaSync } from 'execa'

const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-sqlite-'))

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

const run = (file: string) => execaSync(process.execPath, ['program.cjs', file], { cwd: folder, reject: false })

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
