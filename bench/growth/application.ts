import { exhaustMap, Subscription, timer } from 'rxjs'
import type { Diagnostic, Gossip } from '../../src/gossip/index.js'
import type { Store } from '../../src/features/storage/index.js'
import { Features } from './features.js'

/** The diagnostic kinds that mean a process has hit a limit. `transport` covers connection limits. */
const limitKinds: readonly Diagnostic['kind'][] = ['limit-exceeded', 'write-pressure', 'transport']

/** What a process has seen and done since it started. */
export interface Status {
  readonly isReady: boolean
  readonly livePeers: number
  /** The number of the latest update received through both gossip and every feature that carries updates. */
  readonly update: number
  /** The number of completed requests, each of which incremented this process's counter. */
  readonly requests: number
  readonly sent: { readonly messages: number; readonly bytes: number }
  readonly failedPeers: readonly string[]
  readonly warningKinds: readonly string[]
  /** Descriptions of failed requests, errors and exceeded limits. */
  readonly problems: readonly string[]
}

/** The application that each process runs, whether simulated or real. Create it before starting its node. */
export class Application {
  readonly #features: Features | undefined
  readonly #livePeers = new Set<string>()
  readonly #failedPeers: string[] = []
  readonly #warningKinds = new Set<string>()
  readonly #problems: string[] = []
  #load = Subscription.EMPTY
  #currentRequest = Promise.resolve()
  #isReady = false
  #update = 0
  #requests = 0

  /**
   * @param store The features' database. Without one, the process runs only the core.
   * @param requestIntervalMs The time between requests, if the process runs the features.
   */
  constructor(
    private readonly gossip: Gossip,
    store: Store | undefined,
    private readonly requestIntervalMs = 2000,
  ) {
    this.#features = store && new Features(gossip, store)
    gossip.membership$.subscribe(({ kind, peer }) => {
      if (kind === 'failed') this.#failedPeers.push(peer)
      if (kind === 'joined') this.#livePeers.add(peer)
      else this.#livePeers.delete(peer)
    })
    gossip.updates$.subscribe(({ value = 0 }) => {
      this.#update = Math.max(this.#update, Number(value))
    })
    gossip.diagnostics$.subscribe(({ kind, severity, message }) => {
      if (severity === 'error' || limitKinds.includes(kind)) this.#problems.push(`${kind}: ${message}`)
      else if (severity === 'warning') this.#warningKinds.add(kind)
    })
    this.#startLoad().catch((error: unknown) => this.#problems.push(`the start has failed: ${String(error)}`))
  }

  async status(): Promise<Status> {
    const { messages, bytes } = this.gossip.traffic.sent
    return {
      isReady: this.#isReady,
      livePeers: this.#livePeers.size,
      update: this.#isReady ? Math.min(this.#update, this.#features?.update ?? Infinity) : 0,
      requests: this.#requests,
      sent: { messages, bytes },
      failedPeers: this.#failedPeers,
      warningKinds: [...this.#warningKinds],
      problems: this.#problems,
    }
  }

  /** Publishes an update number to all processes. */
  async publish(update: number): Promise<void> {
    this.#update = update
    this.gossip.set('update', update)
    this.#features?.publish(update)
  }

  /** Reads any process's counter from our copy of the shared map. Returns 0 if we're only running the core. */
  async counterOf(name: string): Promise<number> {
    return this.#features?.counterOf(name) ?? 0
  }

  /** Stops issuing requests, and waits for the one in flight to finish. */
  async stopLoad(): Promise<void> {
    this.#load.unsubscribe()
    await this.#currentRequest
  }

  /** Leaves the cluster, and resolves to the final status. */
  async leave(): Promise<Status> {
    await this.stopLoad()
    await this.gossip.leave()
    return this.status()
  }

  async #startLoad(): Promise<void> {
    const features = this.#features
    await Promise.all([this.gossip.ready(), features?.start()])
    this.#isReady = true
    if (features === undefined) return
    const request = (): Promise<void> => {
      this.#currentRequest = this.#request(features)
      return this.#currentRequest
    }
    const { random, scheduler } = this.gossip.namespace('load')
    this.#load = timer(random() * this.requestIntervalMs, this.requestIntervalMs, scheduler)
      .pipe(exhaustMap(request))
      .subscribe()
  }

  /**
   * Handles one request and checks the resulting count. Only this process changes its counter, so a mismatch reveals a
   * lost write.
   */
  async #request(features: Features): Promise<void> {
    try {
      const count = await features.handleRequest()
      this.#requests += 1
      if (count !== this.#requests) this.#problems.push(`its counter is ${count} after ${this.#requests} requests`)
    } catch (error) {
      this.#problems.push(`a request has failed: ${String(error)}`)
    }
  }
}
