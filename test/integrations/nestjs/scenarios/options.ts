import { logged, moduleOf, quiet } from './support.js'
import { type DynamicModule, Inject, Injectable, type ModuleMetadata, Scope } from '@nestjs/common'
import { ModuleRef, NestFactory } from '@nestjs/core'
import { Test } from '@nestjs/testing'
import {
  GossipModule,
  type GossipModuleOptions,
  GossipService,
  GossipTestingModule,
  JobsModule,
  MessagesService,
  PresenceService,
  SharedMapModule,
} from 'grapevine-rx/nestjs'
import { InspectorModule } from 'grapevine-rx/nestjs/inspector'
import { GossipClient } from 'grapevine-rx/nestjs/microservices'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { noop } from 'rxjs'

const nameFrom = async (...imports: DynamicModule[]): Promise<string> => {
  const app = await NestFactory.createApplicationContext(moduleOf({ imports }), quiet)
  const { name } = app.get(GossipService)
  await app.close()
  return name
}

/** Returns the node's name, or the error, for each way to pass options through a class. */
export const optionsFromClasses = async () => {
  @Injectable()
  class Config {
    constructor(@Inject('name') private readonly name: string) {}

    createGossipOptions(): Promise<GossipModuleOptions> {
      return Promise.resolve({ cluster: 'nest', name: this.name })
    }
  }
  class Features {
    createSharedMapOptions = () => ({})
    createJobsOptions = () => ({})
  }
  class WithGetters {
    readonly cluster = 'nest'
    readonly #name = 'from-getter'
    get name(): string {
      return this.#name
    }
  }
  const named = (useValue: string) => ({ provide: 'name', useValue })
  const imports = [moduleOf({ providers: [Config, named('existing')], exports: [Config] })]
  const names = [
    await nameFrom(
      GossipModule.forRootAsync({ useClass: Config, extraProviders: [named('own')] }),
      SharedMapModule.forRootAsync('flags', { useClass: Features }),
      JobsModule.forRootAsync({ useClass: Features }),
    ),
    await nameFrom(GossipModule.forRootAsync({ imports, useExisting: Config })),
    await nameFrom(GossipModule.forRoot(new WithGetters())),
    await nameFrom(GossipModule.forRootAsync({ useClass: Features as never })).catch(String),
  ]
  logged.length = 0
  return names
}

/** Returns the node's status if a test overrides the providers with stubs. */
const statusWithStubs = async (...tokens: unknown[]): Promise<string> => {
  const builder = Test.createTestingModule({ imports: [GossipModule.forRoot({ cluster: 'nest' })] })
  for (const token of tokens)
    builder.overrideProvider(token).useValue({ status: 'mocked', drain: noop, leave: noop, stop: noop })
  const module = await (await builder.compile()).init()
  const { status } = module.get(GossipService)
  await module.close()
  return status
}

export const overriddenByStubs = async () => ({
  messages: await statusWithStubs(MessagesService).catch(String),
  all: await statusWithStubs(GossipService, MessagesService, PresenceService).catch(String),
})

/** Returns the node's status, or the error, if a provider makes the node leave as soon as it has joined. */
export const leftWhileStarting = () => {
  const useFactory = (gossip: GossipService) => ({ left: gossip.joined().then(() => gossip.leave()) })
  const providers = [{ provide: 'probe', inject: [GossipService], useFactory }]
  const module = moduleOf({ imports: [GossipModule.forRoot({ cluster: 'nest' })], providers })
  return NestFactory.createApplicationContext(module, quiet).then(async (app) => {
    const { status } = app.get(GossipService)
    await app.close()
    return status
  }, String)
}

export const overriddenModuleRef = () => statusWithStubs(ModuleRef).catch(String)

/** Returns the error if the options depend on a request-scoped provider. */
export const requestScopedOptions = () => {
  const imports = [
    moduleOf({
      providers: [{ provide: 'tenant', scope: Scope.REQUEST, useFactory: () => 'nest' }],
      exports: ['tenant'],
    }),
  ]
  const node = GossipModule.forRootAsync({
    imports,
    inject: ['tenant'],
    useFactory: (cluster: string) => ({ cluster }),
  })
  return nameFrom(node).catch(String)
}

/** Returns the errors for options that the modules can't use. */
export const unusableOptions = () => {
  const errorOf = (node: Partial<GossipModuleOptions>, { imports = [], providers = [] }: ModuleMetadata) => {
    const all = [
      GossipTestingModule.forRoot(new SimulatedCluster(), 'app', { ...node, autoAdvance: false }),
      ...imports,
    ]
    return Test.createTestingModule({ imports: all, providers })
      .compile()
      .then(() => 'accepted', String)
  }
  const wrap = (messages: unknown) => Promise.resolve(messages) as never
  return Promise.all([
    errorOf({}, { imports: [InspectorModule.forRootAsync({ useFactory: () => ({ port: 0, maps: ['flags'] }) })] }),
    errorOf({ messages: { wrap } }, { providers: [GossipClient] }),
  ])
}
