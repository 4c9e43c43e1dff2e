import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { resolve } from 'node:path'
import { createInterface } from 'node:readline'
import { pipeline } from 'node:stream'
import { buildSync } from 'esbuild'
import type { Browser } from 'playwright-core'
import { forkNode, type RunningProcess } from '../../support/processes.js'
import { leaseMs, Ledger } from './ledger.js'

export interface Member {
  readonly name: string
  readonly process: RunningProcess
}

export interface Gateway extends Member {
  readonly httpPort: number
}

const outdir = 'node_modules/.cache/grapevine-rx-fleet'

/**
 * Bundles the drill's programs up front. A TypeScript loader would recompile them in every process and starve the
 * others of CPU.
 */
export const buildPrograms = (): void => {
  const options = { bundle: true, format: 'esm', outdir, outExtension: { '.js': '.mjs' } } as const
  const entryPoints = { gateway: 'test/system/fleet/gateway.ts', worker: 'examples/fleet/server/src/worker.ts' }
  buildSync({ ...options, entryPoints, platform: 'node', packages: 'external' })
  buildSync({ ...options, entryPoints: ['test/system/fleet/page.ts'] })
}

/** Manages the drill's processes and its browser client, and records everything that happens to them in the ledger. */
export class Fleet {
  readonly ledger = new Ledger()
  readonly gateways = new Set<Gateway>()
  readonly #key = randomBytes(32).toString('base64')
  #gatewayOfPage: Gateway | undefined

  /** @param ports The gateways' port range, which also serves as the seed list. */
  constructor(private readonly ports: string) {}

  /**
   * Starts a gateway whose open jobs include an orphan with no worker, as if the worker had crashed before the gateway
   * started. Rejects if the gateway doesn't detect the orphan.
   */
  async startGateway(): Promise<void> {
    const { unfinished, killedMs, startedMs } = this.ledger
    const orphan = `orphan-${startedMs.size}`
    const running = unfinished.filter(({ worker }) => !killedMs.has(worker)).map(({ job }) => job)
    const member = this.#start('gateway', [this.ports, orphan, ...new Set(running)])
    const { port } = await member.process.nextMessage<AddressInfo>()
    this.gateways.add({ ...member, httpPort: port })
    await member.process.prints(`unleased ${orphan}`)
  }

  /** Starts a worker, and resolves once it has picked up a job. */
  async startWorker(workMs: number): Promise<Member> {
    const env = {
      LEASE_MS: String(leaseMs),
      WORK_MS: String(workMs),
      GOSSIP_PORT: '0',
      GOSSIP_SEEDS: `127.0.0.1:${this.ports}`,
    }
    const worker = this.#start('worker', [], env)
    await worker.process.prints('started')
    return worker
  }

  /** Opens the browser client, which connects to the newest gateway through a proxy. */
  async openPage(browser: Browser): Promise<void> {
    const proxy = createServer((socket) => {
      this.#gatewayOfPage = [...this.gateways].at(-1)!
      pipeline(socket, connect(this.#gatewayOfPage.httpPort, '127.0.0.1'), socket, () => undefined)
    })
    await once(proxy.unref().listen(0, '127.0.0.1'), 'listening')
    const page = await browser.newPage()
    page.on('console', (message) => this.ledger.record(message.text(), Date.now()))
    page.on('pageerror', (error) => console.error(error))
    await page.goto(`http://127.0.0.1:${(proxy.address() as AddressInfo).port}/`)
    await page.addScriptTag({ path: `${outdir}/page.mjs`, type: 'module' })
  }

  async block(gateway: Gateway, ms: number): Promise<void> {
    const fromMs = Date.now()
    const readers = gateway === this.#gatewayOfPage ? [gateway.name, 'page'] : [gateway.name]
    await gateway.process.request(ms)
    for (const reader of readers) this.ledger.absences.push({ reader, fromMs, toMs: Date.now() })
  }

  async stopGateway(gateway: Gateway): Promise<void> {
    const fromMs = Date.now()
    const hadPage = gateway === this.#gatewayOfPage
    this.gateways.delete(gateway)
    gateway.process.kill('SIGTERM')
    await expectSuccess(gateway)
    this.ledger.absences.push({ reader: gateway.name, fromMs, toMs: Infinity })
    if (hadPage) this.ledger.absences.push({ reader: 'page', fromMs, toMs: Date.now() })
  }

  async stopWorker(worker: Member): Promise<void> {
    worker.process.kill('SIGTERM')
    await expectSuccess(worker)
  }

  kill({ name, process }: Member): void {
    this.ledger.killedMs.set(name, Date.now())
    if (!process.kill('SIGKILL')) throw new Error(`${name} has ended by itself`)
  }

  #start(program: string, args: readonly string[], env: Record<string, string> = {}): Member {
    const name = `${program}-${this.ledger.startedMs.size}`
    this.ledger.startedMs.set(name, Date.now())
    const process = forkNode(`${outdir}/${program}.mjs`, [name, ...args], {
      nodeOptions: ['--require', resolve('test/support/patch-nssocket.cjs')],
      env: { ...env, HOST: '127.0.0.1', GOSSIP_KEY: this.#key },
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    createInterface({ input: process.child.stdout! }).on('line', (line) => this.ledger.record(line, Date.now()))
    return { name, process }
  }
}

const expectSuccess = async ({ name, process }: Member): Promise<void> => {
  const [exitCode] = (await once(process.child, 'exit', { signal: AbortSignal.timeout(60_000) })) as [number | null]
  if (exitCode !== 0) throw new Error(`${name} has ended with the status ${String(exitCode)}`)
}
