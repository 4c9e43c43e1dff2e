import type { Diagnostic, Gossip } from '../../src/gossip/index.js'
import { type NodeOptions, SimulatedCluster, type SimulatedClusterOptions } from '../../src/tools/testing/index.js'

/** What a simulated process's application receives on startup. */
export interface ProcessContext<Config> {
  readonly host: string
  readonly gossip: Gossip
  /** Settings specific to this process, such as those changed by a deploy. */
  readonly config: Config | undefined
}

export interface DeploymentOptions extends SimulatedClusterOptions {
  /**
   * Creates each application before its node starts, so it can delay readiness. By default, it's created just after.
   */
  readonly createsAppFirst?: boolean
  /** Selects the kinds that `diagnostics` records. Default: all. */
  readonly diagnosticKinds?: RegExp
  /** How often `until` and `leave` check their condition, in virtual milliseconds. Default: 10. */
  readonly stepMs?: number
}

/** A diagnostic, plus the host that reported it. */
type HostDiagnostic = Diagnostic & { readonly host: string }

/**
 * A set of simulated processes, each running a node and an application. Use `cluster` to inject network and clock
 * faults.
 *
 * @example
 * const deployment = new SimulatedDeployment(({ gossip }) => createMessages(gossip))
 * deployment.startAll(['a', 'b', 'c'], 2000)
 * await deployment.deploy('new')
 * deployment.on('new0').broadcast('news', 1)
 */
export class SimulatedDeployment<App, Config = never> {
  readonly cluster: SimulatedCluster
  /** The diagnostics from all processes, in the order they were reported. */
  readonly diagnostics: HostDiagnostic[] = []
  readonly #createApp: (context: ProcessContext<Config>) => App
  readonly #options: DeploymentOptions
  readonly #apps = new Map<string, App>()
  readonly #crashed = new WeakSet<Gossip>()

  constructor(createApp: (context: ProcessContext<Config>) => App, options: DeploymentOptions = {}) {
    const { createsAppFirst: _c, diagnosticKinds: _d, stepMs: _s, ...setup } = options
    this.cluster = new SimulatedCluster(setup)
    this.#createApp = createApp
    this.#options = options
  }

  get nowMs(): number {
    return this.cluster.scheduler.now()
  }

  /** The newest running process's application. */
  get latest(): App {
    return this.on(this.cluster.names.at(-1)!)
  }

  /** Returns the application of the most recent process on a host, even if that process has exited. */
  on(host: string): App {
    if (!this.#apps.has(host)) throw new Error(`no application has started on ${host}`)
    return this.#apps.get(host)!
  }

  /** Starts a process. By default, it uses all running nodes as seeds. */
  start(host: string, config?: Config, node: NodeOptions = {}): App {
    const { createsAppFirst = false } = this.#options
    this.cluster.prepare(host, { seeds: this.cluster.names, ...node })
    if (!createsAppFirst) this.cluster.run(host)
    const app = this.create(host, config)
    if (createsAppFirst) this.cluster.run(host)
    return app
  }

  /** Starts several processes together, then advances time by `advanceMs`. */
  startAll(hosts: Iterable<string>, advanceMs: number): void {
    for (const host of hosts) this.start(host)
    this.cluster.advanceBy(advanceMs)
  }

  /** Creates the application on a node that already exists. */
  create(host: string, config?: Config): App {
    const gossip = this.cluster.gossip(host)
    gossip.diagnostics$.subscribe((diagnostic) => {
      const isSelected = this.#options.diagnosticKinds?.test(diagnostic.kind) ?? true
      if (isSelected && !this.#crashed.has(gossip)) this.diagnostics.push({ ...diagnostic, host })
    })
    const app = this.#createApp({ host, gossip, config })
    this.#apps.set(host, app)
    return app
  }

  /** Advances time until the host's node is ready. */
  async ready(host: string): Promise<void> {
    await this.cluster.settle(this.cluster.gossip(host).ready())
  }

  /** Makes a process leave, and advances time until it has exited. */
  async leave(host: string): Promise<void> {
    this.cluster.leave(host)
    await this.until(() => !this.cluster.names.includes(host))
  }

  /** Kills a process. As with a real crash, it reports no more diagnostics. */
  crash(host: string): void {
    this.#crashed.add(this.cluster.gossip(host))
    this.cluster.crash(host)
  }

  /** Kills every process on a machine without closing their connections. */
  switchOff(machine: string): void {
    for (const host of this.cluster.namesOn(machine)) this.#crashed.add(this.cluster.gossip(host))
    this.cluster.switchOff(machine)
  }

  /**
   * Runs a rolling deploy: each process leaves 500 ms after its replacement starts.
   *
   * @param prefix The prefix for the new host names, which are numbered from 0.
   * @param during Called before each leave, while both the old and new processes are running.
   */
  async deploy(prefix: string, config?: Config, during?: () => unknown): Promise<void> {
    for (const [i, old] of this.cluster.names.entries()) {
      this.start(`${prefix}${i}`, config)
      await this.cluster.advanceByAsync(500)
      await during?.()
      await this.leave(old)
    }
  }

  /** Advances time until the condition is true. Rejects after 30 s of virtual time. */
  async until(condition: () => boolean, stepMs = this.#options.stepMs ?? 10): Promise<void> {
    const elapsedMs = await this.cluster.runUntilAsync(condition, 30_000, stepMs)
    if (elapsedMs === undefined) throw new Error(`this condition is still false after 30 s: ${String(condition)}`)
  }

  diagnosticsOf(kind: Diagnostic['kind']): HostDiagnostic[] {
    return this.diagnostics.filter((diagnostic) => diagnostic.kind === kind)
  }

  /** Returns the messages of the recorded diagnostics of this kind. */
  messagesOf(kind: Diagnostic['kind']): string[] {
    return this.diagnosticsOf(kind).map(({ message }) => message)
  }
}
