import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { execaSync } from 'execa'

const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-sqlite-'))

afterAll(() => rmSync(folder, { recursive: true }))

test.each(['node:sqlite', 'better-sqlite3'])(
  'sqliteStore passes the checks in sqlite-program.mjs with %s',
  (client) => {
    const file = join(folder, `${client.replace(':', '-')}.db`)
    const program = ['--import=tsx', 'test/features/storage/sqlite-program.mjs', 'check', client, file]
    const { stdout: output } = execaSync(process.execPath, program)
    expect(output.split('\n')).toEqual([
      'several processes can create the table concurrently',
      'the store passes checkStore',
      'save rejects with ROW_REFUSED and names the index if a unique index is violated',
      'save rejects with ROW_REFUSED if the table has no primary key',
      'setUp succeeds after every table has been emptied',
      'save rejects with RowRefusedError and writes nothing if a trigger aborts one row',
      'save fails while another connection holds the write lock, and succeeds once it is released',
      'save waits for the write lock without blocking the event loop',
      'setUp rejects a newer schema version, and names both versions',
    ])
  },
  120_000,
)
