import { appendFileSync, chownSync, existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { execa } from 'execa'
import { RunningProcess } from './processes.js'

/** The user to run the servers as when we're root, since PostgreSQL and PgBouncer refuse to run as root. */
const user = process.getuid?.() === 0 ? { uid: 65534, gid: 65534 } : undefined

const debianFolder = (): string =>
  `/usr/lib/postgresql/${Math.max(...readdirSync('/usr/lib/postgresql').map(Number))}/bin`

const program = (name: string): string => join(process.env['POSTGRES_BIN'] ?? debianFolder(), name)

const newFolder = (): string => {
  const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-postgres-'))
  if (user !== undefined) chownSync(folder, user.uid, user.gid)
  return folder
}

export interface PostgresOptions {
  /** Without a port, the server listens only on a Unix socket. */
  readonly port?: number
  /**
   * The IPv4 address to listen on, in the server's network namespace. Clients in its /16 are trusted. Default:
   * loopback.
   */
  readonly host?: string
  /** The network namespace to run in, which requires root. Default: this process's namespace. */
  readonly namespace?: string
  /** Enables fsync, which only benchmarks need. */
  readonly fsync?: boolean
}

/** Runs Debian's PostgreSQL with a fresh database in a temporary folder. `killProcesses` doesn't stop it. */
export class PostgresServer {
  readonly connectionString: string
  /** Holds the data and the Unix socket. */
  readonly folder = newFolder()
  readonly port: number
  readonly #host: string
  readonly #namespace: string | undefined
  readonly #fsync: boolean
  #primary: RunningProcess | undefined
  #standby: RunningProcess | undefined
  #primaryData = 'data'

  constructor({ port, host = '127.0.0.1', namespace, fsync = false }: PostgresOptions = {}) {
    this.port = port ?? 5432
    this.#host = port === undefined ? '' : host
    this.#namespace = namespace
    this.#fsync = fsync
    this.connectionString =
      port === undefined
        ? `postgresql://postgres@localhost/postgres?host=${this.folder}`
        : `postgresql://postgres@${host}:${port}/postgres`
  }

  /** Starts the server, and resolves once it accepts connections. Data from before a `stop` is kept. */
  async start(): Promise<void> {
    if (this.#primary === undefined) await this.#createDatabase()
    this.#primary = this.#serve(this.#primaryData, this.#host, this.port)
    await this.#primary.prints('ready to accept connections')
  }

  /** Stops the server as a crash would, without a checkpoint or waiting for clients. */
  async stop(): Promise<void> {
    await this.#primary?.end('SIGQUIT')
  }

  /**
   * Restarts the server with a synchronous standby that replicates over the Unix socket, so every commit waits for it.
   */
  async addStandby(): Promise<void> {
    await this.#copyToStandby()
    await this.stop()
    appendFileSync(join(this.folder, 'data/postgresql.conf'), "synchronous_standby_names = '*'\n")
    await this.start()
    this.#standby = this.#serve('standby', '', this.port + 1)
    await this.#standby.prints('started streaming')
  }

  /** Starts an asynchronous standby on the next port, which applies new commits an hour late. */
  async addLaggingStandby(): Promise<void> {
    await this.#copyToStandby()
    appendFileSync(join(this.folder, 'standby/postgresql.conf'), "recovery_min_apply_delay = '1h'\n")
    this.#standby = this.#serve('standby', this.#host, this.port + 1)
    await this.#standby.prints(/ready to accept read.only connections/)
  }

  /** Crashes the standby. If it was synchronous, later commits hang. */
  async stopStandby(): Promise<void> {
    await this.#standby?.end('SIGQUIT')
  }

  /** Crashes the primary permanently, and promotes the standby at the same address. */
  async failOver(): Promise<void> {
    await this.stop()
    await this.stopStandby()
    this.#primaryData = 'standby'
    this.#primary = this.#serve('standby', this.#host, this.port)
    await this.#primary.prints(/ready to accept read.only connections/)
    await this.#run('pg_ctl', ['promote', '-D', 'standby'])
  }

  async remove(): Promise<void> {
    await Promise.all([this.stop(), this.stopStandby()])
    rmSync(this.folder, { recursive: true })
  }

  async #createDatabase(): Promise<void> {
    await this.#run('initdb', ['-D', 'data', '-U', 'postgres', '-A', 'trust', '-E', 'UTF8', '--no-sync', '--no-locale'])
    if (this.#host !== '')
      appendFileSync(join(this.folder, 'data/pg_hba.conf'), `host all all ${this.#host}/16 trust\n`)
  }

  async #copyToStandby(): Promise<void> {
    if (existsSync(join(this.folder, 'standby'))) throw new Error('a server gets only one standby')
    const source = ['-h', this.folder, '-p', String(this.port), '-U', 'postgres']
    const target = ['-D', 'standby', '--write-recovery-conf', '--no-sync']
    await this.#run('pg_basebackup', [...source, ...target, '--checkpoint=fast'])
  }

  #serve(data: string, host: string, port: number): RunningProcess {
    const flags = ['-D', data, '-k', this.folder, '-h', host, '-p', String(port), '-c', `fsync=${this.#fsync}`]
    if (this.#namespace === undefined)
      return new RunningProcess(program('postgres'), flags, { cwd: this.folder, ...user })
    const entry = [`--net=/run/netns/${this.#namespace}`, `--setuid=${user?.uid}`, `--setgid=${user?.gid}`]
    return new RunningProcess('nsenter', [...entry, program('postgres'), ...flags], { cwd: this.folder })
  }

  async #run(name: string, flags: readonly string[]): Promise<void> {
    await execa(program(name), flags, { cwd: this.folder, ...user })
  }
}

/** Starts Debian's PgBouncer in transaction mode on loopback. All its clients share two connections to the server. */
export const startPgBouncer = async (server: PostgresServer, port: number): Promise<RunningProcess> => {
  const settings = [
    '[databases]',
    `postgres = host=${server.folder} port=${server.port} user=postgres`,
    '[pgbouncer]',
    'listen_addr = 127.0.0.1',
    `listen_port = ${port}`,
    'unix_socket_dir =',
    'auth_type = any',
    'pool_mode = transaction',
    'default_pool_size = 2',
    'server_round_robin = 1',
  ]
  writeFileSync(join(server.folder, 'pgbouncer.ini'), settings.join('\n'))
  const pgBouncer = new RunningProcess('/usr/sbin/pgbouncer', ['pgbouncer.ini'], { cwd: server.folder, ...user })
  await pgBouncer.prints('process up')
  return pgBouncer
}

/** Starts Debian's pgpool-II on loopback. It sends every read that it can load-balance to the server's standby. */
export const startPgpool = async (server: PostgresServer, port: number): Promise<RunningProcess> => {
  const { folder } = server
  const settings = {
    backend_clustering_mode: 'streaming_replication',
    listen_addresses: '127.0.0.1',
    port,
    backend_hostname0: folder,
    backend_port0: server.port,
    backend_weight0: 0,
    backend_hostname1: folder,
    backend_port1: server.port + 1,
    backend_weight1: 1,
    load_balance_mode: 'on',
    sr_check_user: 'postgres',
    num_init_children: 12,
    pcp_listen_addresses: '',
    pool_passwd: '',
    socket_dir: folder,
    pcp_socket_dir: folder,
    logdir: folder,
    pid_file_name: join(folder, 'pgpool.pid'),
  }
  const file = join(folder, 'pgpool.conf')
  const lines = Object.entries(settings).map(([name, value]) => `${name} = '${value}'\n`)
  writeFileSync(file, lines.join(''))
  const pgpool = new RunningProcess('/usr/sbin/pgpool', ['-n', '-f', file], { cwd: folder, ...user })
  await pgpool.prints('successfully started')
  return pgpool
}
