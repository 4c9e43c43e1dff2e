// A child process that runs `behaviours` on a real transport when `contract.slow.test.ts` asks. Its argument is the NATS
// server's port.
import { until } from '../../../support/polling.js'
import { logged, moduleOf, nodeBeside, outcomeOf, quiet, startSeed } from '../scenarios/support.js'
import type { ModuleMetadata } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { type ClientProxy, ClientProxyFactory, type MicroserviceOptions, Transport } from '@nestjs/microservices'
import type { AddressInfo, Server } from 'node:net'
import type { NatsConnection } from '@nats-io/transport-node'
import type { Gossip } from 'grapevine-rx'
import { GossipService } from 'grapevine-rx/nestjs'
import { GossipClient, gossipTransport } from 'grapevine-rx/nestjs/microservices'
import { behaviours, type Service, type Setup, type TransportName } from './behaviours.js'
import { Handlers, identity, noted } from './handlers.js'

interface Started {
  readonly unwrap: () => unknown
  readonly get: (token: typeof GossipService) => GossipService
}

/** The transport-specific parts of the setup. */
interface Network {
  readonly imports: (name: string) => NonNullable<ModuleMetadata['imports']>
  readonly serverOptions: (queue: string | undefined, isWorker: boolean) => object
  /** Resolves once the existing clients can reach the service. */
  readonly reach: (service: Started) => Promise<unknown>
  readonly newClient: () => Promise<ClientProxy>
}

/** Callbacks that close the applications and clients started for the current test. */
const closers: (() => unknown)[] = []
let lastId = 0

const networks: Record<TransportName, () => Network | Promise<Network>> = {
  TCP: () => {
    const options = (port: number) => ({ transport: Transport.TCP, options: { host: '127.0.0.1', port } }) as const
    let port = 0
    return {
      imports: () => [],
      serverOptions: () => options(0),
      reach: (service) => {
        const address = (service.unwrap() as Server).address() as AddressInfo
        port = address.port
        return Promise.resolve(address)
      },
      newClient: () => Promise.resolve(ClientProxyFactory.create(options(port))),
    }
  },
  NATS: () => {
    const options = (queue?: string) =>
      ({
        transport: Transport.NATS,
        options: { servers: `127.0.0.1:${process.argv[2]}`, ...(queue && { queue }) },
      }) as const
    return {
      imports: () => [],
      serverOptions: options,
      reach: (service) => (service.unwrap() as NatsConnection).flush(),
      newClient: () => Promise.resolve(ClientProxyFactory.create(options())),
    }
  },
  gossip: async () => {
    const seed = await startSeed()
    closers.push(() => seed.stop())
    const knowing = [seed]
    return {
      imports: (name) => [nodeBeside(seed, name)],
      serverOptions: (queue, isWorker) => gossipTransport({ queue, waitsForInit: !isWorker }),
      reach: (service) => {
        // Nest starts the transport after the last lifecycle hook, so the node may be ready before it publishes its
        // handlers.
        const own = service.get(GossipService)
        const keyCount = (node: Gossip): number => node.namespace('messages:nestjs').entries(own.name).size
        const knows = (node: Gossip): boolean =>
          node.peers.get(own.name)?.isReady === true && keyCount(node) === keyCount(own)
        return until(() => knowing.every(knows))
      },
      newClient: async () => {
        const module = moduleOf({ imports: [nodeBeside(seed, `client-${++lastId}`)], providers: [GossipClient] })
        const app = await NestFactory.createApplicationContext(module, quiet)
        closers.push(() => app.close())
        knowing.push(app.get(GossipService))
        return app.get(GossipClient)
      },
    }
  },
}

const startService = async (
  network: Network,
  { queue, isWorker }: Parameters<Setup['startService']>[0],
): Promise<Service> => {
  const replica = ++lastId
  const providers = [{ provide: identity, useValue: { replica, queue: queue ?? 'none' } }]
  const module = moduleOf({ imports: network.imports(`service-${replica}`), controllers: [Handlers], providers })
  const options = network.serverOptions(queue, isWorker === true) as MicroserviceOptions
  const worker = isWorker === true ? await NestFactory.create(module, quiet) : undefined
  const service =
    worker?.connectMicroservice(options) ?? (await NestFactory.createMicroservice(module, { ...options, ...quiet }))
  await (worker?.startAllMicroservices() ?? service.listen())
  await network.reach(service)
  let closed: Promise<void> | undefined
  const close = (): Promise<void> => {
    closed ??= (worker ?? service).close()
    return closed
  }
  closers.push(close)
  return { status: service.status, on: (event, callback) => service.on(event, callback), close }
}

const observe = async (transport: TransportName, title: string): Promise<unknown> => {
  const network = await networks[transport]()
  const newClient = async (): Promise<ClientProxy> => {
    const client = await network.newClient()
    closers.push(() => client.close())
    return client
  }
  try {
    const service = await startService(network, {})
    const client = await newClient()
    await client.connect()
    const more = { startService: startService.bind(undefined, network), newClient }
    return plain(await behaviours[title]?.observe({ service, client, noted, logged, outcomeOf, until, ...more }))
  } finally {
    await Promise.all(closers.splice(0).map((close) => close()))
    noted.length = 0
    logged.length = 0
  }
}

/** Recursively replaces each error with its name and code, because error messages aren't part of the contract. */
const plain = (value: unknown): unknown => {
  if (value instanceof Error) return { name: value.name, ...('code' in value && { code: value.code }) }
  if (Array.isArray(value)) return value.map(plain)
  if (typeof value !== 'object' || value === null || Object.getPrototypeOf(value) !== Object.prototype) return value
  return Object.fromEntries(Object.entries(value).map(([key, part]) => [key, plain(part)]))
}

process.on('message', ([transport, title]: [TransportName, string]) => {
  void observe(transport, title).then((observed) => process.send?.([observed]))
})
process.on('disconnect', () => process.exit())
