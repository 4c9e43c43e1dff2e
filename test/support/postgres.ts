import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { chownSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'

/** Runs Debian's PostgreSQL on a Unix socket during the tests of a file, which begin after the SQL statement `setup`. */
export const usePostgres = (setup: string) => {
  const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-postgres-'))
  const connectionString = `postgresql://postgres@localhost/postgres?host=${folder}`
  const admin = new pg.Client({ connectionString })
  let server: ChildProcess | undefined

  beforeAll(async () => {
    const version = Math.max(...readdirSync('/usr/lib/postgresql').map(Number))
    const program = (name: string): string => `/usr/lib/postgresql/${version}/bin/${name}`
    // PostgreSQL refuses to run as root.
    const nobody = { uid: 65534, gid: 65534 }
    const isRoot = process.getuid?.() === 0
    if (isRoot) chownSync(folder, nobody.uid, nobody.gid)
    const options = { cwd: folder, ...(isRoot ? nobody : {}) }
    execFileSync(
      program('initdb'),
      ['-D', 'data', '-U', 'postgres', '-A', 'trust', '--no-sync', '--no-locale'],
      options,
    )
    const child = spawn(program('postgres'), ['-D', 'data', '-k', folder, '-h', '', '-p', '5432', '-F'], options)
    server = child
    await new Promise((resolve, reject) => {
      let log = ''
      child.stderr.on('data', (text: Buffer) => {
        log += String(text)
        if (log.includes('ready to accept connections')) resolve(log)
      })
      child.on('exit', () => reject(new Error(`PostgreSQL has ended: ${log}`)))
    })
    await admin.connect()
    await admin.query(setup)
  })

  afterAll(async () => {
    await admin.end()
    if (server?.kill('SIGINT') === true) await once(server, 'exit')
    rmSync(folder, { recursive: true })
  })

  return { connectionString, admin }
}
