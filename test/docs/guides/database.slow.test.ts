// Checks what the database guide says about backups and the table, against a real PostgreSQL server. Its connection
// pools and privileges are covered in test/features/storage.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { execa } from 'execa'
import { createGossip } from 'grapevine-rx'
import { createJobs } from 'grapevine-rx/jobs'
import { createSharedMap } from 'grapevine-rx/shared-map'
import { postgresStore } from 'grapevine-rx/storage'
import { defer, first, firstValueFrom, repeat, timeout } from 'rxjs'
import { endPools, poolOfGuide } from '../../support/postgres-pools.js'
import { usePostgres } from '../../support/postgres.js'
import { blockWith, read, rowsUnder } from '../support.js'

jest.setTimeout(60_000)

const page = 'docs/guides/database.md'
const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-backup-'))
const { admin, connectionString } = usePostgres()

let node: Awaited<ReturnType<typeof start>>
/** The ids of the job runs that have started. */
let runs: string[]

const start = async () => {
  const gossip = createGossip({ cluster: 'shop', host: '127.0.0.1', port: 0 })
  // Some tests expect rows to be rejected. Subscribing keeps those diagnostics from being printed.
  gossip.diagnostics$.subscribe()
  const store = postgresStore(poolOfGuide('pg', connectionString))
  const flags = createSharedMap(gossip, 'flags', { store })
  const jobs = createJobs(gossip, { store })
  await gossip.start()
  await gossip.ready()
  const write = (key: string, value: string) => {
    flags.set(key, value)
    return flags.replicated()
  }
  return { gossip, flags, jobs, write, runOnce: (name: string) => jobs.once(name, ({ id }) => runs.push(id)) }
}

const runShell = (text: string) =>
  execa('sh', ['-c', blockWith(page, text)], { cwd: folder, env: { DATABASE_URL: connectionString } })

const countRowsWith = async (text: string): Promise<number | null> =>
  (await admin.query('SELECT FROM grapevine.rows WHERE strpos(concat(state, meta), $1) > 0', [text])).rowCount

beforeEach(async () => {
  runs = []
  node = await start()
  await Promise.all([node.write('checkout', 'backed up'), node.runOnce('import')])
})

afterEach(async () => {
  await node.gossip.stop()
  await endPools()
  await admin.query('DROP SCHEMA grapevine CASCADE')
})

afterAll(() => rmSync(folder, { recursive: true }))

test.each(['the same', 'a new'])(
  'restoring a backup into %s database brings back earlier writes and job runs, but not later ones',
  async (target) => {
    await runShell('pg_dump')
    await Promise.all([node.write('checkout', 'newer'), node.runOnce('invoices')])
    await node.gossip.stop()
    if (target === 'a new') {
      await admin.query('DROP SCHEMA grapevine CASCADE')
      await postgresStore(poolOfGuide('pg', connectionString)).setUp()
    }
    await runShell('psql')
    node = await start()
    await Promise.all(['import', 'invoices'].map(node.runOnce))
    expect([node.flags.get('checkout'), runs]).toEqual(['backed up', ['import', 'invoices', 'invoices']])
  },
)

test('a process left running during a restore writes its newer entries back to the database', async () => {
  await runShell('pg_dump')
  await Promise.all([node.write('checkout', 'newer'), node.write('search', 'newer')])
  await runShell('psql')
  const repaired$ = defer(() => countRowsWith('newer')).pipe(
    repeat({ delay: 50 }),
    first((count) => count === 2),
    timeout(30_000),
  )
  await firstValueFrom(repaired$)
  await node.gossip.stop()
  node = await start()
  expect(Object.fromEntries(node.flags.entries())).toEqual({ checkout: 'newer', search: 'newer' })
})

test("the database guide lists the table's columns", async () => {
  const listed = rowsUnder(read(page), /^column$/).flatMap(([names = '']) => names.split(', '))
  expect((await admin.query('TABLE grapevine.rows')).fields.map(({ name }) => name)).toEqual(listed)
})

test("a write or job whose row violates a constraint rejects with the constraint's name", async () => {
  await admin.query(`ALTER TABLE grapevine.rows ADD CONSTRAINT censor CHECK (id || meta NOT LIKE '%forbidden%')`)
  await expect(node.runOnce('forbidden')).rejects.toThrow('"censor"')
  await expect(node.write('checkout', 'forbidden')).rejects.toThrow('"censor"')
  expect(runs).toEqual(['import'])
})

test('a deleted value is removed from the table on the next save', async () => {
  expect(await countRowsWith('backed up')).toBe(1)
  node.flags.delete('checkout')
  await node.flags.replicated()
  expect(await countRowsWith('backed up')).toBe(0)
})

test("the guide's DELETE statement removes only job rows that expired more than a day ago", async () => {
  const dayMs = 86_400_000
  await node.write('binary', '\0') // PostgreSQL's JSON operators reject this row
  await node.jobs.once('old', () => undefined, { keepMs: dayMs })
  await node.jobs.once('recent', () => undefined, { keepMs: 2.5 * dayMs })
  const inThreeDays = blockWith(page, 'DELETE').replace('now()', "now() + interval '3 days'")
  const { rows } = await admin.query(inThreeDays.replace(';', ' RETURNING id'))
  expect(rows).toEqual([{ id: expect.stringContaining('old') as string }])
})
