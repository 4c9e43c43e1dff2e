// An app that combines the gateway, capacity and failure recipes. processes.slow.test.ts runs it in real processes.
import { once } from 'node:events'
import { createServer } from 'node:http'
import { type AddressInfo, Socket } from 'node:net'
import { createGossip, type Gossip, shutDownOnSignal } from 'grapevine-rx'
import { sqliteStore } from 'grapevine-rx/storage'
import * as t from 'io-ts'
import type { FailureRecipe } from './failure-recipe.js'
import type { GatewayRecipe } from './gateway-recipe.js'
import type { SeatsRecipe } from './seats-recipe.js'

export interface Settings {
  readonly name: string
  /** A server runs all the recipes. Any other process is only a gateway and a failure handler. */
  readonly isServer: boolean
  readonly capacity: number
  /** The path of the SQLite file that all processes share. */
  readonly database: string
  /** The loopback address that this process connects from, which tells the peers' proxies who is calling. */
  readonly localAddress: string
  readonly port: number
  /** The address of this process's proxy. */
  readonly advertise: string
  readonly seeds: string[]
}

/** The response to `/state`. */
export interface State {
  readonly ranking: string[]
  readonly failed: string[]
  readonly handled: string[]
  readonly isCutOff: boolean
  readonly clients: number
}

const connectFrom = (localAddress: string): void => {
  const connect = Reflect.get(Socket.prototype, 'connect') as (this: Socket, ...args: unknown[]) => Socket
  Socket.prototype.connect = function (this: Socket, ...args: unknown[]) {
    const [options] = args.flat() // `net.connect` passes its arguments as one array
    Object.assign(options as object, { localAddress })
    return connect.apply(this, args)
  }
}

export const run = async (recipes: GatewayRecipe & SeatsRecipe & FailureRecipe, settings: Settings): Promise<void> => {
  const { name, isServer, capacity, database, localAddress, ...addresses } = settings
  connectFrom(localAddress)
  const schema = {
    backend: t.type({ url: t.string, version: t.string, load: t.number }),
    load: t.number,
    url: t.string,
  }
  const roles = isServer ? ['backend'] : []
  // The higher tolerance keeps a stall on a busy machine from counting as a failure.
  const options = { cluster: 'shop', name, host: '127.0.0.1', roles, pauseToleranceMs: 6000, schema, ...addresses }
  const gossip = createGossip(options) as unknown as Gossip
  const server = createServer()
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`

  const handled: string[] = []
  let clients = 0
  let isHealthy = true
  const gateway = recipes.createGateway(gossip, sqliteStore(database))
  const seats = isServer ? recipes.createSeats(gossip, url, capacity) : undefined
  const checkHealth = () =>
    isHealthy ? Promise.resolve({ url, version: '1', load: clients }) : Promise.reject(new Error('unhealthy'))
  if (isServer) recipes.advertise(gossip, checkHealth)
  recipes.createFailureHandler(gossip, ({ peer }) => {
    handled.push(peer)
    console.log(`handled ${peer}`) // the test reads this once the process has exited
  })

  const state = (): State => ({
    ranking: recipes.rankServers(gossip),
    failed: [...gossip.peers.values()].filter(({ status }) => status === 'failed').map((peer) => peer.name),
    handled,
    isCutOff: gateway.isCutOff(),
    clients,
  })
  server.on('request', (request, response) => {
    if (request.url === '/state') response.end(JSON.stringify(state()))
    else if (request.url === '/toggle-health') {
      isHealthy = !isHealthy
      response.end()
    } else if (request.url === '/gateway') {
      recipes.fetchOrder(gateway, 1).then(
        ({ body }) => response.end(body),
        (error: unknown) => response.end(`error: ${String(error)}`),
      )
    } else if (request.url !== '/seat') response.end(name)
    else if (seats?.admit(response)) {
      clients++
      response.on('close', () => {
        clients--
        seats.release(response)
      })
      response.writeHead(200, { 'content-type': 'text/event-stream' }).flushHeaders()
    } else response.writeHead(503).end()
  })
  shutDownOnSignal(gossip, { server, delayMs: 500 })
  await gossip.start()
  await gossip.ready()
  console.log(`serving ${url} now`)
}
