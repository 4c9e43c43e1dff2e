import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { chownSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** PostgreSQL refuses to run as root. */
const user = process.getuid?.() === 0 ? { uid: 65534, gid: 65534 } : undefined

const program = (name: string): string =>
  `/usr/lib/postgresql/${Math.max(...readdirSync('/usr/lib/postgresql').map(Number))}/bin/${name}`

/** Debian's PostgreSQL, with a new database in a temporary folder. */
export class PostgresServer {
  readonly connectionString: string
  readonly #folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-postgres-'))
  readonly #flags: readonly string[]
  #process: ChildProcess | undefined

  /** Without a port on loopback, it listens on a Unix socket. Only a benchmark needs `fsync`. */
  constructor({ port, fsync = false }: { readonly port?: number; readonly fsync?: boolean } = {}) {
    const host = port === undefined ? '' : '127.0.0.1'
    this.#flags = ['-D', 'data', '-k', this.#folder, '-h', host, '-p', String(port ?? 5432), '-c', `fsync=${fsync}`]
    this.connectionString =
      port === undefined
        ? `postgresql://postgres@localhost/postgres?host=${this.#folder}`
        : `postgresql://postgres@${host}:${port}/postgres`
  }

  /** Resolves when it accepts connections. After a `stop`, it has its rows again. */
  async start(): Promise<void> {
    if (this.#process === undefined) this.#createDatabase()
    const child = spawn(program('postgres'), this.#flags, { cwd: this.#folder, ...user })
    this.#process = child
    await new Promise((resolve, reject) => {
      let log = ''
      child.stderr.on('data', (text: Buffer) => {
        log += String(text)
        if (log.includes('ready to accept connections')) resolve(log)
      })
      child.on('exit', () => reject(new Error(`PostgreSQL has ended: ${log}`)))
    })
  }

  /** Ends the server as a crash would: without a checkpoint, and without waiting for its clients. */
  async stop(): Promise<void> {
    if (this.#process?.kill('SIGQUIT') === true) await once(this.#process, 'exit')
  }

  async remove(): Promise<void> {
    await this.stop()
    rmSync(this.#folder, { recursive: true })
  }

  #createDatabase(): void {
    if (user !== undefined) chownSync(this.#folder, user.uid, user.gid)
    const flags = ['-D', 'data', '-U', 'postgres', '-A', 'trust', '-E', 'UTF8', '--no-sync', '--no-locale']
    execFileSync(program('initdb'), flags, { cwd: this.#folder, ...user })
  }
}
