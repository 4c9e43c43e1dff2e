// Decorated methods in unusual places, which must either be called or be refused.
import { moduleOf, quiet } from './support.js'
import { Controller, Get, Inject, UseGuards } from '@nestjs/common'
import { LazyModuleLoader, NestFactory } from '@nestjs/core'
import { GossipTestingModule, OnUpdate } from 'grapevine-rx/nestjs'
import { SimulatedCluster } from 'grapevine-rx/testing'

const nodeIn = (cluster: SimulatedCluster) => GossipTestingModule.forRoot(cluster, 'app', { autoAdvance: false })

export const guardInstance = async (place: 'class' | 'method' | 'global' | 'provided') => {
  class Bans {
    @OnUpdate('banned')
    onBan(): void {}

    canActivate(): boolean {
      return true
    }
  }
  const guardsAt = (where: typeof place) => (place === where ? [new Bans()] : [])

  @Controller()
  @UseGuards(...guardsAt('class'))
  class Orders {
    @Get()
    @UseGuards(...guardsAt('method'))
    list(): void {}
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
