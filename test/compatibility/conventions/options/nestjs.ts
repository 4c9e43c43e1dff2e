// The options of the NestJS entry points.
/* eslint-disable @typescript-eslint/no-unsafe-class-instance-assignment -- Nest uses classes as interfaces */
import 'reflect-metadata'
import { mock } from 'node:test'
import { type DynamicModule, Module, type ModuleMetadata, type Type } from '@nestjs/common'
import { EventPattern } from '@nestjs/microservices'
import { Test, type TestingModule } from '@nestjs/testing'
import type { Gossip, GossipEnvironment } from 'grapevine-rx'
import type { Inspector } from 'grapevine-rx/inspector'
import { createMessages, type Messages } from 'grapevine-rx/messages'
import {
  type AsyncOptions,
  type GossipFeatureOptions,
  GossipModule,
  type GossipModuleOptions,
  GossipService,
  GossipTestingModule,
  type GossipTestingOptions,
  MessagesService,
  type ModuleMessagesOptions,
  type ModuleShutdownOptions,
  PresenceService,
  SharedMapModule,
  sharedMapToken,
} from 'grapevine-rx/nestjs'
import {
  InspectorModule,
  type InspectorModuleOptions,
  type InspectorServerOptions,
  inspectorToken,
} from 'grapevine-rx/nestjs/inspector'
import { GossipClient, gossipTransport, type GossipTransportOptions } from 'grapevine-rx/nestjs/microservices'
import { GossipIoAdapter, type IoAdapterOptions } from 'grapevine-rx/nestjs/socket.io'
import type { SharedMap } from 'grapevine-rx/shared-map'
import type { AdapterOptions } from 'grapevine-rx/socket.io'
import { SimulatedCluster } from 'grapevine-rx/testing'
import * as t from 'io-ts'
import { HttpConnections } from '../../../../src/gossip/shutdown/http-connections.js'
import { KillDeadline } from '../../../../src/gossip/shutdown/kill-deadline.js'
import { adapterSamples, emissionsOf } from './adapters.js'
import { burstOf, messagesSamples } from './features.js'
import { configOf, nodeRows, nodeSamples } from './node.js'
import { responseOf, serverRows, token } from './outputs.js'
import { type Rows, sampled, table } from './table.js'

const quiet = { logger: false } as const

const compile = (metadata: ModuleMetadata): Promise<TestingModule> => Test.createTestingModule(metadata).compile()

const simulation = new SimulatedCluster()

/** Lets `GossipModule` create its own node without opening a port. */
const simulated = (): Partial<GossipEnvironment> => {
  const { scheduler, network } = simulation
  return {
    scheduler,
    transport: network.transport(),
    clock: () => ({ monotonicMs: scheduler.now(), wallMs: simulation.now() }),
  }
}

const configIn = async (module: DynamicModule): Promise<unknown> => {
  const time = simulation.autoAdvance() // `settle` wouldn't wait for the packages that Nest loads on first use
  const app = await compile({ imports: [module] }).finally(() => time.unsubscribe())
  const gossip = app.get<Gossip>(GossipService)
  await simulation.settle(gossip.stop())
  return configOf(gossip)
}

const { roles, zone, schema, observer, pauseToleranceMs, limits, tuning } = nodeSamples

const ioAdapterSamples = { gracefulShutdown: true, gracePeriod: 5, maxConcurrentMessages: 5, maxWaitingMessages: 5 }

const testing = (options: GossipTestingOptions, cluster = new SimulatedCluster()) =>
  GossipTestingModule.forRoot(cluster, 'a', options)

/** The rows for the options that both modules pass to their other providers. */
const featureRows = <O extends GossipFeatureOptions>(
  moduleOf: (options: O) => DynamicModule,
  required: () => Partial<O>,
): Rows<Pick<O, keyof GossipFeatureOptions>> => {
  const row =
    (value: unknown, use: (app: TestingModule) => unknown) => async (given: (value: unknown, others: object) => O) =>
      use(await compile({ imports: [moduleOf(given(value, required()))] }))
  const rows = {
    messages: row({ schema: { note: t.number } }, (app) => app.get(MessagesService).broadcast('note', 'text')),
    presence: row({ schema: t.number }, (app) => void app.get(PresenceService).track('lobby', 'ada', 'away')),
    shutdown: row({ timeoutMs: -1 }, () => 'valid'),
    waitsForListen: row(true, async (module) => {
      const app = await module.createNestApplication(quiet).init()
      return app.get(GossipService).statusDetails.waitsFor
    }),
  } satisfies Record<keyof GossipFeatureOptions, unknown>
  return rows as unknown as Rows<Pick<O, keyof GossipFeatureOptions>>
}

/** The rows for `messages`, whose options apply to both the service and the microservice client. */
const messagesRows = (
  messagesIn: (app: TestingModule) => Messages,
  namespace?: string,
): Rows<Omit<ModuleMessagesOptions, 'schema'>> => {
  const burstWith = async (messages: ModuleMessagesOptions): Promise<unknown> => {
    const cluster = new SimulatedCluster()
    const app = await compile({
      imports: [testing({ messages, autoAdvance: false }, cluster)],
      providers: [GossipClient],
    })
    const b = cluster.start('b')
    if (namespace !== undefined) createMessages(b, { namespace })
    return burstOf(cluster, messagesIn(app))
  }
  const { schema: _, ...limits } = messagesSamples
  return {
    ...sampled<Pick<ModuleMessagesOptions, keyof typeof limits>>(limits, burstWith),
    wrap: (given) =>
      burstWith(
        given((messages) => ({
          ...messages,
          send: () => {
            throw new Error('wrapped')
          },
        })),
      ),
  }
}

/** Closes an application with a real node, and returns the time that each step was given. */
const closeWith = async (shutdown: ModuleShutdownOptions): Promise<unknown> => {
  const module = await compile({ imports: [GossipModule.forRoot({ cluster: 'test', shutdown })] })
  const app = await module.createNestApplication(quiet).init()
  const delay = mock.method(KillDeadline.prototype, 'drain')
  const drain = mock.method(app.get<Gossip>(GossipService), 'drain')
  const finish = mock.method(HttpConnections.prototype, 'finish$')
  await app.close()
  const times = [delay.mock.calls[0]?.arguments[1], drain.mock.calls[1]?.arguments, finish.mock.calls[0]?.arguments]
  mock.restoreAll()
  return times
}

class Config {
  createGossipOptions = (): GossipModuleOptions => ({ cluster: 'from a class', environment: simulated() })
}
const cluster = { provide: 'cluster', useValue: 'injected' }
@Module({ providers: [Config, cluster], exports: [Config, cluster] })
class ConfigModule {}

type Async = Partial<AsyncOptions<GossipModuleOptions> & Record<'useClass' | 'useExisting', Type>>
const asyncWith = (options: Async) => configIn(GossipModule.forRootAsync(options as AsyncOptions<GossipModuleOptions>))
const useFactory = (name = 'default'): GossipModuleOptions => ({ cluster: name, environment: simulated() })

const inspectorIn = async (module: DynamicModule): Promise<Inspector> => {
  const cluster = new SimulatedCluster()
  const app = await compile({ imports: [testing({}, cluster), SharedMapModule.forRoot('flags'), module] })
  await app.get<SharedMap>(sharedMapToken('flags')).ready()
  const inspector = app.get<Inspector>(inspectorToken)
  return { ...inspector, close: () => app.close().then(() => inspector.close()) }
}

const deleteWith = async (module: DynamicModule) => responseOf(await inspectorIn(module), 'maps/flags/dark', 'DELETE')

/** Returns the routes that a microservice has published after `listen`, and whether its node still waits for Nest. */
const microserviceWith = async (options: GossipTransportOptions): Promise<unknown> => {
  class Orders {
    @EventPattern('ordered')
    handle(order: unknown): unknown {
      return order
    }
  }
  const cluster = new SimulatedCluster()
  const module = await compile({ imports: [testing({ autoAdvance: false }, cluster)], controllers: [Orders] })
  const app = module.createNestApplication(quiet)
  app.connectMicroservice(gossipTransport(options))
  await app.startAllMicroservices()
  await cluster.advanceByAsync(2000)
  const gossip = app.get(GossipService)
  return [gossip.namespace('nestjs-routes').get('ordered'), gossip.status]
}

export const nestTables = [
  table<GossipModuleOptions>('GossipModule.forRoot', ['GossipModuleOptions', 'GossipFeatureOptions'], {
    ...nodeRows<GossipModuleOptions>(
      {
        cluster: 'test',
        get environment() {
          return simulated()
        },
      },
      (options) => configIn(GossipModule.forRoot(options)),
    ),
    ...featureRows<GossipModuleOptions>(
      (options) => GossipModule.forRoot(options),
      () => ({ cluster: 'test', environment: simulated() }),
    ),
    environment: async (given) => {
      const app = await compile({ imports: [GossipModule.forRoot(given(simulated(), { cluster: 'test' }))] })
      const gossip = app.get(GossipService)
      void gossip.stop()
      return gossip.namespace('test').clock().wallMs === simulation.now()
    },
  }),
  table<GossipTestingOptions>('GossipTestingModule.forRoot', ['GossipTestingOptions'], {
    ...sampled<Omit<GossipTestingOptions, keyof GossipFeatureOptions | 'autoAdvance'>>(
      { roles, zone, schema, observer, pauseToleranceMs, limits, tuning },
      async (options) => {
        const app = await compile({ imports: [testing(options)] })
        const config = configOf(app.get<Gossip>(GossipService))
        await app.close()
        return config
      },
    ),
    ...featureRows<GossipTestingOptions>(testing, () => ({ autoAdvance: false })),
    autoAdvance: async (given) => {
      const cluster = new SimulatedCluster()
      const autoAdvance = mock.method(cluster, 'autoAdvance')
      await (await compile({ imports: [testing(given(false), cluster)] })).close()
      return autoAdvance.mock.callCount()
    },
  }),
  table<ModuleMessagesOptions>('GossipModule.forRoot({ messages })', ['ModuleMessagesOptions'], {
    ...messagesRows((app) => app.get(MessagesService)),
    schema: async (given) => {
      const app = await compile({ imports: [testing({ messages: given({ note: t.number }), autoAdvance: false })] })
      app.get(MessagesService).broadcast('note', 'text')
    },
  }),
  table<Omit<ModuleMessagesOptions, 'schema'>>(
    'GossipClient',
    [],
    messagesRows((app) => app.get(GossipClient).unwrap(), 'nestjs'),
  ),
  table<ModuleShutdownOptions>(
    'GossipModule.forRoot({ shutdown })',
    ['ModuleShutdownOptions'],
    sampled<ModuleShutdownOptions>({ delayMs: 9, timeoutMs: 9000, eventStreamsMs: 9 }, closeWith),
  ),
  table<Async>('forRootAsync', ['AsyncOptions', 'AsyncClassOptions'], {
    useFactory: (given) => asyncWith(given(useFactory)),
    useClass: (given) => asyncWith(given(Config)),
    useExisting: (given) => asyncWith(given(Config, { imports: [ConfigModule] })),
    inject: (given) => asyncWith(given(['cluster'], { useFactory, imports: [ConfigModule] })),
    imports: (given) => asyncWith(given([ConfigModule], { useExisting: Config })),
    extraProviders: (given) => asyncWith(given([cluster], { useFactory, inject: ['cluster'] })),
  }),
  table<InspectorModuleOptions>('InspectorModule.forRoot', ['InspectorModuleOptions'], {
    ...serverRows((options) => inspectorIn(InspectorModule.forRoot(options as InspectorServerOptions))),
    maps: (given) => deleteWith(InspectorModule.forRoot(given(['flags'], { token }))),
  }),
  table<{ name: string; keys: (key: string) => boolean }>('InspectorModule.forRoot({ maps })', [], {
    name: (given) => deleteWith(InspectorModule.forRoot({ token, maps: [given('flags', { keys: () => true })] })),
    keys: (given) => deleteWith(InspectorModule.forRoot({ token, maps: [given(() => true, { name: 'flags' })] })),
  }),
  table<InspectorServerOptions>(
    'InspectorModule.forRootAsync',
    ['InspectorServerOptions', 'InspectorModuleAsyncOptions'],
    serverRows((options) => {
      class InspectorConfig {
        createInspectorOptions = () => options
      }
      return inspectorIn(InspectorModule.forRootAsync({ useClass: InspectorConfig }))
    }),
  ),
  table<GossipTransportOptions>(
    'gossipTransport',
    ['GossipTransportOptions'],
    sampled<GossipTransportOptions>({ queue: 'mail', waitsForInit: false }, microserviceWith),
  ),
  table<Omit<AdapterOptions, 'name'>>(
    'new GossipIoAdapter',
    [],
    sampled<Omit<AdapterOptions, 'name'>>(adapterSamples, (options) =>
      emissionsOf(async (gossip) => {
        const module = await compile({ providers: [{ provide: GossipService, useValue: gossip }] })
        return new GossipIoAdapter(module.createNestApplication(quiet), options).createIOServer(0)
      }),
    ),
  ),
  table<IoAdapterOptions>(
    "new GossipIoAdapter, for Nest's IoAdapter",
    ['IoAdapterOptions'],
    sampled<IoAdapterOptions>(ioAdapterSamples, async (options) => {
      const module = await compile({
        providers: [{ provide: GossipService, useValue: new SimulatedCluster().start('a') }],
      })
      const adapter = new GossipIoAdapter(module.createNestApplication(quiet), options)
      adapter.createIOServer(0)
      return Object.keys(ioAdapterSamples).map((name): unknown => Reflect.get(adapter, name))
    }),
  ),
]
