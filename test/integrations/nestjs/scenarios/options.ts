import { logged, moduleOf, quiet } from './support.js'
import { type DynamicModule, Inject, Injectable } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { GossipModule, type GossipModuleOptions, GossipService, JobsModule, SharedMapModule } from 'grapevine-rx/nestjs'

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
