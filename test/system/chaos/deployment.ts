import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { createInterface } from 'node:readline'
import { within } from '../../support/polling.js'
import { reservePorts } from '../../support/ports.js'
import { PostgresServer } from '../../support/postgres-server.js'
import { type RunningProcess, startNode, startProcess, succeeds } from '../../support/processes.js'
import { exampleFolder } from './example.js'

export type Role = 'web' | 'worker'

/** A process running the example. */
export interface Pod {
  readonly name: string
  readonly role: Role
  /** Determines the process's ports, and doubles as its name in the load balancer. */
  readonly slot: number
  readonly url: string
  readonly process: RunningProcess
}

/** A line of output from a process. */
export interface Line {
  readonly pod: Pod
  readonly text: string
  readonly atMs: number
}

/** The maximum number of processes that can run at the same time. New processes take free slots round-robin. */
const slots = 7

const newKey = (): string => randomBytes(32).toString('base64')

export const until = async (what: string, holds: () => boolean | Promise<boolean>): Promise<void> => {
  if (!(await within(90_000, holds))) throw new Error(`the chaos test has waited 90 s until ${what}`)
}

const isOk = (url: string): Promise<boolean> =>
  fetch(url).then(
    async (response) => (await response.text()) !== '' && response.ok,
    () => false,
  )

export const isReady = ({ url }: Pod): Promise<boolean> => isOk(`${url}/ready`)

/** Runs the example's processes behind HAProxy, which stands in for a Kubernetes service or a cloud load balancer. */
export class DeployedExample {
  readonly pods = new Set<Pod>()
  readonly lines: Line[] = []
  readonly url: string
  readonly #key = newKey()
  readonly #wrongKey = newKey()
  readonly #balancer: RunningProcess
  readonly #postgres = new PostgresServer()
  #started = 0
  #lastSlot = -1

  /** @param preload A CommonJS file to preload into every process. */
  static async create(preload?: string): Promise<DeployedExample> {
    if (!succeeds('haproxy', '-v')) throw new Error('the chaos test needs HAProxy: apt install haproxy')
    return new DeployedExample(await reservePorts(), await reservePorts(), preload)
  }

  private constructor(
    /**
     * The load balancer's port. The web processes use the ports that follow it, and the workers use the ones after
     * those.
     */
    private readonly httpPort: number,
    private readonly gossipPort: number,
    private readonly preload: string | undefined,
  ) {
    this.url = `http://127.0.0.1:${httpPort}`
    const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-chaos-'))
    process.on('exit', () => rmSync(folder, { recursive: true, force: true }))
    writeFileSync(join(folder, 'haproxy.cfg'), balancerConfig(httpPort))
    this.#balancer = startProcess('haproxy', ['-q', '-db', '-f', join(folder, 'haproxy.cfg')], { stdio: 'inherit' })
  }

  get databaseUrl(): string {
    return this.#postgres.connectionString
  }

  of(role: Role): Pod[] {
    return [...this.pods].filter((pod) => pod.role === role)
  }

  /** Starts the database and the initial processes, and resolves once the job has started its first run. */
  async start(roles: readonly Role[]): Promise<void> {
    await this.#postgres.start()
    await Promise.all(roles.map((role) => this.add(role)))
    await until('the job runs', () => this.lines.some(({ text }) => text.includes(' begins ')))
  }

  /** Replaces a process as Kubernetes would: waits for the new one to be ready, then sends SIGTERM to the old one. */
  async replace(old: Pod): Promise<void> {
    await this.add(old.role)
    await this.end(old, 'SIGTERM')
  }

  /** Starts a process, and resolves once it's ready and, for a web process, the load balancer is routing to it. */
  async add(role: Role): Promise<void> {
    const pod = this.spawn(role)
    await until(`${pod.name} is ready`, () => isReady(pod))
    if (role === 'worker') return
    await until(`the load balancer uses ${pod.name}`, () => isOk(`${this.url}/has/${pod.slot}`))
  }

  spawn(role: Role, { hasWrongKey = false } = {}): Pod {
    do this.#lastSlot = (this.#lastSlot + 1) % slots
    while ([...this.pods].some(({ slot }) => slot === this.#lastSlot))
    const slot = this.#lastSlot
    const name = `${role}-${++this.#started}`
    const port = this.httpPort + 1 + slot + (role === 'web' ? 0 : slots)
    const env = {
      ...process.env,
      NO_COLOR: '1',
      ROLE: role,
      NODE_NAME: name,
      PORT: String(port),
      GOSSIP_PORT: String(this.gossipPort + slot),
      GOSSIP_SEEDS: `127.0.0.1:${this.gossipPort}-${this.gossipPort + slots - 1}`,
      GOSSIP_KEY: hasWrongKey ? this.#wrongKey : this.#key,
      DATABASE_URL: this.databaseUrl,
      CENSUS_CRON: '* * * * * *',
    }
    const preload = this.preload === undefined ? [] : ['--require', resolve(this.preload)]
    const server = startNode([...preload, 'dist/server/main.js'], { cwd: exampleFolder, env, buffer: false })
    const pod = { name, role, slot, url: `http://127.0.0.1:${port}`, process: server }
    for (const input of [server.child.stdout!, server.child.stderr!]) {
      createInterface({ input }).on('line', (text) => this.lines.push({ pod, text, atMs: Date.now() }))
    }
    this.pods.add(pod)
    return pod
  }

  /**
   * Sends the signal and waits for the process to exit. Throws if it had already exited, or if the signal isn't what
   * terminates it.
   */
  async end(pod: Pod, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    if (!pod.process.kill(signal)) throw new Error(`${pod.name} has ended by itself`)
    const [code] = (await once(pod.process.child, 'close', { signal: AbortSignal.timeout(60_000) })) as [number | null]
    if (code !== null) throw new Error(`${pod.name} has ended with the status ${code}`)
    this.pods.delete(pod)
  }

  /** Clears the collected output, and appends it to `file` if one is given. */
  flushLines(file: string | undefined): void {
    const lines = this.lines
      .splice(0)
      .map(({ atMs, pod, text }) => `${new Date(atMs).toISOString()} ${pod.name} (slot ${pod.slot}) ${text}\n`)
    if (file !== undefined) writeFileSync(file, lines.join(''), { flag: 'a' })
  }

  async close(): Promise<void> {
    for (const child of [this.#balancer, ...[...this.pods].map((pod) => pod.process)]) {
      await child.end('SIGKILL')
    }
    await this.#postgres.remove()
  }
}

/**
 * Returns the HAProxy config. Retries are off so that they can't hide failures, and each response's `x-slot` header
 * says which slot handled the request.
 */
const balancerConfig = (port: number): string => {
  const each = (line: (slot: number) => string): string =>
    Array.from({ length: slots }, (_, slot) => line(slot)).join('\n')
  return `
global
  nbthread 1
  maxconn 400
listen web
  bind 127.0.0.1:${port}
  mode http
  balance roundrobin
  retries 0
  http-reuse always
  timeout connect 5s
  timeout client 60s
  timeout server 30s
  timeout check 5s
  option httpchk GET /ready
  http-after-response set-header x-slot %[srv_name]
${each((slot) => `  http-request return content-type text/plain string yes if { path /has/${slot} } { srv_is_up(${slot}) }`)}
  http-request return status 404 if { path_beg /has/ }
${each((slot) => `  server ${slot} 127.0.0.1:${port + 1 + slot} check inter 250ms rise 1 fall 1`)}
`
}
