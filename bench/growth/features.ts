import { firstValueFrom, retry } from 'rxjs'
import { Server } from 'socket.io'
import type { Gossip } from '../../src/gossip/index.js'
import { createRateLimitStore } from '../../src/features/rate-limit/index.js'
import { createAdapter } from '../../src/integrations/socket.io/index.js'
import { createJobs } from '../../src/features/jobs/index.js'
import { createMessages } from '../../src/features/messages/index.js'
import { createPresence } from '../../src/features/presence/index.js'
import { createSharedMap } from '../../src/features/shared-map/index.js'
import type { Store } from '../../src/features/storage/index.js'

const maxRetries = 2
const usersPerProcess = 5

/** Runs every feature on one node, with default options. */
export class Features {
  readonly #messages
  readonly #presence
  readonly #flags
  readonly #jobs
  readonly #rateLimit
  readonly #counters
  readonly #adapter
  readonly #io
  /** The latest update numbers received by broadcast and through Socket.IO. */
  readonly #received = { broadcast: 0, socketIo: 0 }

  constructor(
    private readonly gossip: Gossip,
    store: Store,
  ) {
    this.#messages = createMessages(gossip)
    this.#presence = createPresence(gossip)
    this.#flags = createSharedMap(gossip, 'flags')
    this.#jobs = createJobs(gossip)
    this.#rateLimit = createRateLimitStore(gossip, 'api')
    this.#counters = createSharedMap(gossip, 'counters', { store })
    this.#adapter = createAdapter(gossip)
    this.#io = new Server({ adapter: this.#adapter })

    this.#jobs.schedule('report', '*/30 * * * * *', () => undefined)
    this.#messages.answer('price', () => 1)
    this.#messages.of$('update').subscribe(({ value }) => {
      this.#received.broadcast = Number(value)
    })
    this.#io.on('update', (update: number) => {
      this.#received.socketIo = update
    })
  }

  /** The latest update to have arrived by all four of the routes that `publish` uses. */
  get update(): number {
    const { broadcast, socketIo } = this.#received
    return Math.min(broadcast, socketIo, Number(this.#flags.get('update') ?? 0), this.#presence.list('updates').size)
  }

  /** Waits until all features are ready, then adds a few users to the lobby. */
  async start(): Promise<void> {
    const features = [this.#messages, this.#presence, this.#flags, this.#jobs, this.#adapter, this.#counters]
    await Promise.all(features.map((feature) => feature.ready()))
    for (let i = 0; i < usersPerProcess; i++) this.#presence.track('lobby', `${this.gossip.name}/${i}`, {})
  }

  /** Publishes an update by broadcast, Socket.IO, shared map and presence. Update numbers must count up from 1. */
  publish(update: number): void {
    this.#received.broadcast = update
    this.#received.socketIo = update
    this.#messages.broadcast('update', update)
    this.#io.serverSideEmit('update', update)
    this.#flags.set('update', update)
    this.#presence.track('updates', String(update), {})
  }

  /**
   * Counts a rate limit hit, calls a peer and increments this process's counter. Resolves to the new count once the
   * store has committed it.
   */
  async handleRequest(): Promise<number> {
    const { name } = this.gossip
    await this.#rateLimit.increment(name)
    // Calls to a process on a lost machine fail. We retry here, because only the application knows that it's safe.
    await firstValueFrom(this.#messages.requestAny('price', 'tea').pipe(retry(maxRetries)), { defaultValue: undefined })
    const count = this.counterOf(name) + 1
    this.#counters.set(name, count)
    await this.#counters.replicated({ peers: 0 })
    return count
  }

  counterOf(name: string): number {
    return Number(this.#counters.get(name) ?? 0)
  }
}
