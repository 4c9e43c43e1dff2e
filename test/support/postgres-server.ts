import { chownSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { execaSync } from 'execa'
import { RunningProcess } from './processes.js'

/** PostgreSQL refuses to run as root. */
const user = process.getuid?.() === 0 ? { uid: 65534, gid: 65534 } : undefined

const program = (name: string): string =>
  `/usr/lib/postgresql/${Math.max(...readdirSync('/usr/lib/postgresql').map(Number))}/bin/${name}`

/** Debian's PostgreSQL, with a new database in a temporary folder. */
export class PostgresServer {
  readonly connectionString: string
  readonly #folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-postgres-'))
  readonly #flags: readonly string[]
  #process: RunningProcess | undefined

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
    // `killProcesses` must not end the server, because it outlives the processes that use it.
    this.#process = new RunningProcess(program('postgres'), this.#flags, { cwd: this.#folder, ...user })
    await this.#process.prints('ready to accept connections')
  }

  /** Ends the server as a crash would: without a checkpoint, and without waiting for its clients. */
  async stop(): Promise<void> {
    await this.#process?.end('SIGQUIT')
  }

  async remove(): Promise<void> {
    await this.stop()
    rmSync(this.#folder, { recursive: true })
  }

  #createDatabase(): void {
    if (user !== undefined) chownSync(this.#folder, user.uid, user.gid)
    const flags = ['-D', 'data', '-U', 'postgres', '-A', 'trust', '-E', 'UTF8', '--no-sync', '--no-locale']
    execaSync(program('initdb'), flags, { cwd: this.#folder, ...user })
  }
}
