import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Registry } from 'prom-client'
import { Subject, Subscription } from 'rxjs'
import type { Gossip } from '../../index.js'
import { checkNode, checkOptionNames } from '../../lib/arguments.js'
import { type Address, formatAddress } from '../../core/lib/address.js'
import { bindError } from '../../lib/ports.js'
import { InboundLimits } from '../../network/transport/tcp/inbound-limits.js'
import { announce } from './history/other-inspectors.js'
import { History } from './history/history.js'
import { accessOf } from './http/access.js'
import { nodeMetrics } from '../metrics/node-metrics.js'
import { checkAccess, checkShown, type InspectorOptions } from './options.js'
import { register } from './prometheus.js'
import { answer } from './http/routes.js'

/** A running inspector. */
export interface Inspector {
  /** Where it listens, for example `http://127.0.0.1:9100/`. */
  readonly url: string
  /** Ends open connections and frees the port. The node goes on. Idempotent. */
  close(): Promise<void>
  /** Calls `close`. */
  [Symbol.asyncDispose](): Promise<void>
}

/** Responses that are under way when the inspector closes get this long. The answer to `POST /leave` is one of them. */
const closeMs = 2000

/** A connection is unproven until a request on it has access. Node limits the headers of a request to 16 KiB. */
const connectionLimits = { maxInboundConnections: 256, maxUnprovenConnections: 64, stallTimeoutMs: 10_000 }

/**
 * Serves the state of a node over HTTP, until the node stops:
 *
 * - `GET /`: a dashboard for browsers, with the history since this call, of at most 24 hours
 * - `GET /metrics` for Prometheus
 * - `GET /health/live` and `GET /health/ready`, without a token
 * - `GET /events`: the `clusterFeed` as server-sent events
 * - `PUT /values/KEY` with JSON (`?ttlMs=` lets it expire), `DELETE /values/KEY`, `POST /leave`, with the token
 * - `PUT /maps/NAME/KEY` and `DELETE /maps/NAME/KEY` for a shared map in `maps`, with the token
 *
 * Start it before the node, and orchestrators see the node join.
 *
 * @throws `ConfigError` without a token on an address that other machines reach, for invalid `maps` or `jobs`, or if the registry has these
 *   metrics already; `BindError` if the port is in use; `LifecycleError` if the node has stopped.
 * @example const inspector = await inspect(gossip, { port: 9100, jobs, maps: { flags: { from: flags, keys: 'all' } } })
 */
export async function inspect(gossip: Gossip, options: InspectorOptions = {}): Promise<Inspector> {
  checkNode('inspect', gossip)
  checkOptionNames('inspect', options, ['port', 'host', 'token', 'registry', 'maps', 'jobs'])
  const { port = 0, host = '127.0.0.1', token, registry = new Registry(), maps, jobs } = options
  checkAccess(host, token)
  checkShown({ maps, jobs })
  const closing = new Subject<void>()
  const limits = new InboundLimits(connectionLimits)
  const history = new History(gossip, { maps, jobs })
  const server = createServer((request, response) => {
    if (accessOf(request, token) !== 'none') limits.prove(request.socket)
    // Otherwise the timeout could end the connection of a health check during a later request.
    else response.setHeader('connection', 'close')
    void answer({ gossip, registry, token, maps, history, closing$: closing }, request, response)
  }).on('connection', (socket) => limits.add(socket))
  const { metrics, counting } = nodeMetrics(gossip)
  const ended = new Subscription(() => history.close())
  ended.add(counting)
  let bound: Address
  try {
    ended.add(register(metrics, registry))
    bound = await listen(server, { host, port })
    checkNode('inspect', gossip) // it may have stopped meanwhile
    ended.add(announce(gossip, bound))
  } catch (cause) {
    ended.unsubscribe()
    await closeServer(server)
    throw cause
  }
  server.on('error', ({ message }) => {
    gossip.namespace('inspector').report({
      kind: 'transport',
      message: `the inspector cannot accept a connection (${message}); check the limit of open files`,
    })
  })

  let closed: Promise<void> | undefined
  const close = (): Promise<void> => {
    closed ??= closeServer(server)
    closing.next()
    ended.unsubscribe()
    return closed
  }
  ended.add(gossip.status$.subscribe({ complete: () => void close() }))
  return { url: `http://${formatAddress(bound)}/`, close, [Symbol.asyncDispose]: close }
}

const listen = async (server: Server, bind: Address): Promise<Address> => {
  try {
    await once(server.listen(bind.port, bind.host), 'listening')
  } catch (cause) {
    throw bindError(bind, cause as NodeJS.ErrnoException)
  }
  const { address: host, port } = server.address() as AddressInfo
  return { host, port }
}

const closeServer = async (server: Server): Promise<void> => {
  const deadline = setTimeout(() => server.closeAllConnections(), closeMs)
  await new Promise((resolve) => server.close(resolve))
  clearTimeout(deadline)
}
