/**
 * `grapevine-rx/nestjs/socket.io` is a WebSocket adapter that connects your gateways across processes.
 *
 * @see docs/guides/nestjs.md#websocket-gateways
 * @experimental
 * @module
 */
import type { INestApplicationContext } from '@nestjs/common'
import { IoAdapter } from '@nestjs/platform-socket.io'
import { copyOptions } from '../../../lib/arguments.js'
import { type AdapterOptions, createAdapter } from '../../socket.io/index.js'
import { GossipService } from '../services.js'

export type CreateServer = IoAdapter['createIOServer']

/** The options of Nest's own `IoAdapter`, such as `gracefulShutdown`. Older versions of Nest have none. */
export type IoAdapterOptions = typeof IoAdapter extends new (app: never, options?: infer O) => unknown ? O : never

const ownNames = { routeByRoom: true, maxPayloadBytes: true, maxUnackedBytes: true }
const nestNames = { gracefulShutdown: true, gracePeriod: true, maxConcurrentMessages: true, maxWaitingMessages: true }

/**
 * A Nest `IoAdapter` backed by `grapevine-rx/socket.io`, so rooms and broadcasts span all processes.
 *
 * @example app.useWebSocketAdapter(new GossipIoAdapter(app))
 * @experimental
 */
export class GossipIoAdapter extends IoAdapter {
  readonly #names = new Set<string>()
  readonly #options: AdapterOptions

  /**
   * @param app An application that imports `GossipModule`.
   * @param options The options of `createAdapter` and of Nest's `IoAdapter`. Each server's name is derived from its path.
   */
  constructor(
    private readonly app: INestApplicationContext,
    options: Omit<AdapterOptions, 'name'> & IoAdapterOptions = {},
  ) {
    const given = copyOptions(options, { ...ownNames, ...nestNames })
    super(app, given)
    // Nest keeps each option in a field. If its version lacks one, leave that option for `createAdapter` to refuse.
    const isForNest = (name: string): boolean => Object.hasOwn(nestNames, name) && name in this
    this.#options = Object.fromEntries(Object.entries(given).filter(([name]) => !isForNest(name)))
  }

  /** Called by Nest once for each port and path that your gateways use. */
  override createIOServer(...[port, options]: Parameters<CreateServer>): ReturnType<CreateServer> {
    const name = this.#nameFor(port, options?.path)
    const adapter = createAdapter(this.app.get<GossipService>(GossipService), { ...this.#options, name })
    return super.createIOServer(port, { ...options, adapter } as NonNullable<typeof options>)
  }

  /**
   * Derives a server's name from its path. Servers only share rooms if they have the same name, and processes on the
   * same machine use different ports. We therefore leave the port out, unless another server in this process already
   * has the name.
   */
  #nameFor(port = 0, path = '/socket.io'): string {
    const ofPath = path === '/socket.io' ? 'main' : path.replace(/[^\w-]/g, '.').slice(-58)
    const name = this.#names.has(ofPath) ? `${ofPath}-${port}` : ofPath
    this.#names.add(name)
    return name
  }
}
