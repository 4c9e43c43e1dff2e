import type { Diagnostic, Gossip } from '../../src/gossip/index.js'
import { type NodeOptions, SimulatedCluster, type SimulatedClusterOptions } from '../../src/tools/testing/index.js'

/** What the application of a simulated process gets at its start. */
export interface ProcessContext<Config> {
  readonly host: string
  readonly gossip: Gossip
  /** The settings in which this process differs from the others, for example after a deploy. */
  readonly config: Config | undefined
}

export interface DeploymentOptions extends SimulatedClusterOptions {
  /** Creates each application before its node starts, so that it can delay readiness. Default: just after the start. */
  readonly createsAppFirst?: boolean
  /** Selects the kinds that `diagnostics` records. Default: all. */
  readonly diagnosticKinds?: RegExp
  /** How often `until` and `leave` check their condition. Default: 10. */
  readonly stepMs?: number
}

/** A diagnostic, with the host that has reported it. */
type HostDiagnostic = Diagnostic & { readonly host: string }

/**
 * Simulated processes that each run a node and an application. Faults of the network and of the clocks are on `cluster`.
 *
 * @example
 * const deployment = new SimulatedDeployment(({ gossip }) => createMessages(gossip))
 * deployment.startAll(['a', 'b', 'c'], 2000)
 * await deployment.deploy('new')
 * deployment.on('new0').broadcast('news', 1)
 */
export class SimulatedDeployment<App, Config = never> {
  readonly cluster: SimulatedCluster
  /** The diagnostics of all processes, in the order of their reports. */
  readonly diagnostics: HostDiagnostic[] = []
  readonly #createApp: (context: ProcessContext<Config>) => App
  readonly #options: DeploymentOptions
  readonly #apps = new Map<string, App>()
  readonly #crashed = new WeakSet<Gossip>()

  constructor(createApp: (context: ProcessContext<Config>) => App, options: DeploymentOptions = {}) {
    this.cluster = new SimulatedCluster(options)
    this.#createApp = createApp
    this.#options = options
  }

  get nowMs(): number {
    return this.cluster.scheduler.now()
  }

  /** The application of the newest running process. */
  get latest(): App {
    return this.on(this.cluster.names.at(-1)!)
  }

  /** The application of the last process on a host, also after its end. */
  on(host: string): App {
    if (!this.#apps.has(host)) throw new Error(`no application has started on ${host}`)
    return this.#apps.get(host)!
  }

  /** Starts a process. By default, all running nodes are its seeds. */
  start(host: string, config?: Config, node: NodeOptions = {}): App {
    const { createsAppFirst = false } = this.#options
    this.cluster.prepare(host, { seeds: this.cluster.names, ...node })
    if (!createsAppFirst) this.cluster.run(host)
    const app = this.create(host, config)
    if (createsAppFirst) this.cluster.run(host)
    return app
  }

  /** Starts several processes at once, and then advances the time. */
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

  /** Advances the time until the node is ready. */
  async ready(host: string): Promise<void> {
    await this.cluster.settle(this.cluster.gossip(host).ready())
  }

  /** Lets a process leave, and advances the time until it has ended. */
  async leave(host: string): Promise<void> {
    this.cluster.leave(host)
    await this.until(() => !this.cluster.names.includes(host))
  }

  /** Kills a process. Like a real one, it reports no further diagnostic. */
  crash(host: string): void {
    this.#crashed.add(this.cluster.gossip(host))
    this.cluster.crash(host)
  }

  /** Kills all processes of a machine, without closing their connections. */
  switchOff(machine: string): void {
    for (const host of this.cluster.namesOn(machine)) this.#crashed.add(this.cluster.gossip(host))
    this.cluster.switchOff(machine)
  }

  /**
   * Runs a rolling deploy: each process leaves 500 ms after the start of its replacement.
   *
   * @param prefix The new hosts have this prefix and a number from 0.
   * @param during Runs before each leave, while the old and the new process both run.
   */
  async deploy(prefix: string, config?: Config, during?: () => unknown): Promise<void> {
    for (const [i, old] of this.cluster.names.entries()) {
      this.start(`${prefix}${i}`, config)
      await this.cluster.advanceByAsync(500)
      await during?.()
      await this.leave(old)
    }
  }

  /** Advances the time until the condition holds. Rejects after 30 s of virtual time. */
  async until(condition: () => boolean, stepMs = this.#options.stepMs ?? 10): Promise<void> {
    const elapsedMs = await this.cluster.runUntilAsync(condition, 30_000, stepMs)
    if (elapsedMs === undefined) throw new Error(`this condition is still false after 30 s: ${String(condition)}`)
  }

  diagnosticsOf(kind: Diagnostic['kind']): HostDiagnostic[] {
    return this.diagnostics.filter((diagnostic) => diagnostic.kind === kind)
  }

  /** The messages of the recorded diagnostics of one kind. */
  messagesOf(kind: Diagnostic['kind']): string[] {
    return this.diagnosticsOf(kind).map(({ message }) => message)
  }
}
