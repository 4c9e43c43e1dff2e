// Decorated methods in unusual places, which must either be called or be refused.
import { gate, moduleOf, quiet } from './support.js'
import { Controller, Get, Inject, Injectable, type Provider, Query, Scope, UseGuards } from '@nestjs/common'
import { LazyModuleLoader, ModuleRef, NestFactory } from '@nestjs/core'
import { Test } from '@nestjs/testing'
import { setImmediate } from 'node:timers/promises'
import { GossipService, GossipTestingModule, MessagesService, OnUpdate, PresenceService } from 'grapevine-rx/nestjs'
import { SimulatedCluster } from 'grapevine-rx/testing'

const nodeIn = (cluster: SimulatedCluster) => GossipTestingModule.forRoot(cluster, 'app', { autoAdvance: false })

export const guardInstance = async (place: 'class' | 'method' | 'parameter' | 'global' | 'provided') => {
  class Bans {
    @OnUpdate('banned')
    onBan(): void {}

    canActivate(): boolean {
      return true
    }

    transform(value: unknown): unknown {
      return value
    }
  }
  const guardsAt = (where: typeof place) => (place === where ? [new Bans()] : [])

  @Controller()
  @UseGuards(...guardsAt('class'))
  class Orders {
    @Get()
    @UseGuards(...guardsAt('method'))
    list(@Query('user', ...guardsAt('parameter')) _user: string): void {}
  }

  const module = moduleOf({ imports: [nodeIn(new SimulatedCluster())], controllers: [Orders], providers: [Bans] })
  const app = await NestFactory.create(module, quiet)
  app.useGlobalGuards(app.get(Bans), ...guardsAt('global'))
  const outcome = await app.init().then(() => 'started', String)
  await app.close()
  return outcome
}

export const decoratedProperty = () =>
  Promise.resolve()
    .then(() => {
      class Bans {
        @(OnUpdate('banned') as PropertyDecorator)
        readonly onBan = (): void => undefined
      }
      return Bans.name
    })
    .catch(String)

/** Returns the methods that were called, of those that Nest's own scanner skips. */
export const unlistedHandlers = async () => {
  const calls: string[] = []
  const name = Symbol('onLoad')
  const Bound = (_: object, __: string, { value }: PropertyDescriptor): PropertyDescriptor => ({
    get() {
      return (value as () => unknown).bind(this)
    },
  })

  class Loads {
    @OnUpdate('load')
    @Bound
    getter(): void {
      calls.push('getter')
    }

    @OnUpdate('load')
    [name](): void {
      calls.push('symbol')
    }
  }

  const cluster = new SimulatedCluster()
  const module = moduleOf({ imports: [nodeIn(cluster)], providers: [Loads] })
  const app = await NestFactory.createApplicationContext(module, quiet)
  cluster.start('worker').set('load', 1)
  cluster.advanceBy(2000)
  await app.close()
  return calls
}

/** Loads a module with a decorated method twice, then one that imports it, then an unrelated one. */
export const lazyModules = async (when: 'during' | 'after') => {
  let calls = 0
  class Bans {
    @OnUpdate('banned')
    onBan(): void {
      calls++
    }
  }
  const admin = moduleOf({ providers: [Bans] })

  class Preloader {
    constructor(@Inject(LazyModuleLoader) readonly loader: LazyModuleLoader) {}

    async onModuleInit(): Promise<void> {
      if (when === 'during') await this.loader.load(() => admin)
    }
  }

  const cluster = new SimulatedCluster()
  const root = moduleOf({ imports: [nodeIn(cluster)], providers: [Preloader] })
  const app = await NestFactory.createApplicationContext(root, quiet)
  const { loader } = app.get(Preloader)
  const loads: string[] = []
  for (const module of [admin, admin, moduleOf({ imports: [admin] }), moduleOf({})])
    loads.push(await loader.load(() => module).then(() => 'loaded', String))
  cluster.start('admin').set('banned', 'eve')
  cluster.advanceBy(2000)
  await app.close()
  return { loads, calls }
}

export const createdInstance = async (
  place: 'a startup hook' | 'a running application' | 'a factory' | 'an application that also provides it',
) => {
  class Bans {
    @OnUpdate('banned')
    onBan(): void {}
  }
  const withModuleRef = (useFactory: (moduleRef: ModuleRef) => unknown) => [
    { provide: 'creator', inject: [ModuleRef], useFactory },
  ]
  const providers: Record<typeof place, Provider[]> = {
    'a startup hook': withModuleRef((moduleRef) => ({ onModuleInit: () => moduleRef.create(Bans) })),
    'a running application': [],
    'a factory': withModuleRef((moduleRef) => moduleRef.create(Bans)),
    'an application that also provides it': [Bans],
  }
  const root = moduleOf({ imports: [nodeIn(new SimulatedCluster())], providers: providers[place] })
  const app = await NestFactory.create(root, quiet)
  const atStartup = await app.init().then(() => undefined, String)
  const later = await app
    .get(ModuleRef, { strict: false })
    .create(Bans)
    .then(() => 'accepted', String)
  await app.close()
  return atStartup === undefined ? later : `at startup: ${atStartup}`
}

export const unusualProvider = (
  place:
    | 'a load that outlasts the startup'
    | 'a request-scoped factory'
    | 'a mocked node'
    | 'a transient class that a lazy module also injects',
) => {
  class Bans {
    @OnUpdate('banned')
    onBan(): void {}
  }
  const node = nodeIn(new SimulatedCluster())
  const start = (providers: Provider[], imports = [moduleOf({})]) =>
    NestFactory.createApplicationContext(moduleOf({ imports: [node, ...imports], providers }), quiet)
  const userOfBans = { provide: 'user', inject: [Bans], useFactory: () => ({}) }
  const attempts: Record<typeof place, () => Promise<unknown>> = {
    'a load that outlasts the startup': async () => {
      const started = gate()
      const lazy = moduleOf({ providers: [{ provide: Bans, useFactory: () => started.passed.then(() => new Bans()) }] })
      let loading: Promise<unknown> | undefined
      const useFactory = (loader: LazyModuleLoader) => ({
        onModuleInit: (): Promise<void> => {
          loading = loader.load(() => lazy)
          return setImmediate()
        },
      })
      const app = await start([{ provide: 'preloader', inject: [LazyModuleLoader], useFactory }])
      started.open()
      try {
        return await loading
      } finally {
        await app.close()
      }
    },
    'a request-scoped factory': () => start([{ provide: Bans, scope: Scope.REQUEST, useFactory: () => new Bans() }]),
    'a mocked node': async () => {
      const builder = Test.createTestingModule({ imports: [node], providers: [Bans] })
      for (const service of [GossipService, MessagesService, PresenceService])
        builder.overrideProvider(service).useValue({})
      return (await builder.compile()).init()
    },
    'a transient class that a lazy module also injects': async () => {
      Injectable({ scope: Scope.TRANSIENT })(Bans)
      const shared = moduleOf({ providers: [Bans], exports: [Bans] })
      const app = await start([userOfBans], [shared])
      await app.get(LazyModuleLoader).load(() => moduleOf({ imports: [shared], providers: [userOfBans] }))
      return app.close()
    },
  }
  return attempts[place]().then(() => 'accepted', String)
}
