// A child process that observes the rows in `frameworks.ts` with the real NestJS and Angular.
/* eslint-disable @typescript-eslint/no-unsafe-class-instance-assignment -- both frameworks use classes as interfaces */
import '@angular/compiler'
import { logged, moduleOf, quiet } from '../../../integrations/nestjs/scenarios/support.js'
import {
  type EnvironmentProviders,
  ErrorHandler,
  PLATFORM_ID,
  provideZonelessChangeDetection,
  runInInjectionContext,
} from '@angular/core'
import { createApplication } from '@angular/platform-browser'
import type { DynamicModule, INestApplicationContext, ModuleMetadata } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { injectCluster, injectPresence, provideGossip } from 'grapevine-rx/angular'
import {
  GossipModule,
  GossipTestingModule,
  JobsModule,
  JobsService,
  MessagesService,
  OnMembership,
  OnUpdate,
  ScheduledJob,
  SharedMapModule,
} from 'grapevine-rx/nestjs'
import { InspectorModule } from 'grapevine-rx/nestjs/inspector'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { filter, firstValueFrom, NEVER, ReplaySubject } from 'rxjs'
import type { frameworkRows } from './frameworks.js'
import { attempt, fail, type Form, forms, type Later, type Observe } from './row.js'

const withApp = async <T>(metadata: ModuleMetadata, use: (app: INestApplicationContext) => T): Promise<Awaited<T>> => {
  const app = await NestFactory.createApplicationContext(moduleOf(metadata), quiet)
  try {
    return await use(app)
  } finally {
    await app.close()
  }
}

/** Runs an application whose decorated method fails. */
const withListener = (
  decorator: MethodDecorator,
  later: Later,
  use: (cluster: SimulatedCluster, app: INestApplicationContext) => unknown,
) => {
  class Listener {
    @decorator
    handle(): unknown {
      return later(fail)
    }
  }
  const cluster = new SimulatedCluster()
  const imports = [GossipTestingModule.forRoot(cluster, 'app', { autoAdvance: false }), JobsModule.forRoot()]
  return withApp({ imports, providers: [Listener] }, (app) => use(cluster, app))
}

const failuresAfterUpdate = async (cluster: SimulatedCluster): Promise<string[]> => {
  cluster.start('worker').set('load', 1)
  await cluster.advanceByAsync(2000)
  return logged.splice(0).filter((line) => line.startsWith('the handler'))
}

/** Starts an application, and returns the modules whose options were produced. */
const produceOptions = async (later: Later, importsFor: (optionsOf: (module: string) => never) => DynamicModule[]) => {
  const produced = new Set<string>()
  const optionsOf = (module: string) =>
    later(() => {
      produced.add(module)
      return module === 'GossipModule' ? { cluster: 'test' } : {}
    })
  const imports = importsFor(optionsOf)
  await withApp({ imports }, () => undefined)
  return imports.map(({ module }) => module.name).filter((name) => produced.has(name))
}

const optionsFromClass = (key: 'useClass' | 'useExisting') => (later: Later) =>
  produceOptions(later, (optionsOf) => {
    class Config {
      createGossipOptions = () => optionsOf('GossipModule')
      createSharedMapOptions = () => optionsOf('SharedMapModule')
      createJobsOptions = () => optionsOf('JobsModule')
    }
    const imports = [moduleOf({ providers: [Config], exports: [Config] })]
    const options = key === 'useClass' ? { useClass: Config } : { useExisting: Config, imports }
    return [
      GossipModule.forRootAsync(options),
      SharedMapModule.forRootAsync('flags', options),
      JobsModule.forRootAsync(options),
    ]
  })

/** The parts of a page that Angular and the feed client read. */
const page = { window: new EventTarget(), document: { baseURI: 'http://shop/' } }

/** Calls `use` in an injection context of a browser application. */
const inPage = async (
  feed: EnvironmentProviders,
  use: () => unknown,
  handleError: (error: unknown) => void = () => undefined,
): Promise<unknown> => {
  Object.assign(globalThis, page)
  const app = await createApplication({
    providers: [
      provideZonelessChangeDetection(),
      { provide: PLATFORM_ID, useValue: 'browser' },
      { provide: ErrorHandler, useValue: { handleError } },
      feed,
    ],
  })
  const outcome = await attempt(() => runInInjectionContext(app.injector, use))
  app.destroy()
  return outcome
}

const observers: Record<keyof typeof frameworkRows, Observe> = {
  '@OnUpdate': (later) => withListener(OnUpdate('load'), later, failuresAfterUpdate),
  '@OnMembership': (later) => withListener(OnMembership('joined'), later, failuresAfterUpdate),
  '@ScheduledJob': (later) =>
    withListener(ScheduledJob('report', '* * * * * *'), later, async (cluster, app) => {
      const ends$ = app.get(JobsService).runs$.pipe(filter(({ kind }) => kind !== 'started'))
      return String((await cluster.settle(ends$)).error)
    }),
  'AsyncOptions.useFactory': (later) =>
    produceOptions(later, (optionsOf) => [
      GossipModule.forRootAsync({ useFactory: () => optionsOf('GossipModule') }),
      SharedMapModule.forRootAsync('flags', { useFactory: () => optionsOf('SharedMapModule') }),
      JobsModule.forRootAsync({ useFactory: () => optionsOf('JobsModule') }),
      InspectorModule.forRootAsync({ useFactory: () => optionsOf('InspectorModule') }),
    ]),
  'AsyncClassOptions.useClass': optionsFromClass('useClass'),
  'AsyncClassOptions.useExisting': optionsFromClass('useExisting'),
  'ModuleMessagesOptions.wrap': (later) => {
    const wrapper: unknown = {}
    const node = GossipTestingModule.forRoot(new SimulatedCluster(), 'app', {
      messages: { wrap: () => later(() => wrapper) },
    })
    return withApp({ imports: [node] }, (app) => app.get(MessagesService) === wrapper)
  },

  'GossipFeedOptions.user': (later) => {
    const errors = new ReplaySubject<string>(1)
    const firstError = () => {
      injectCluster()
      return firstValueFrom(errors)
    }
    const feed = provideGossip({ url: '/feed', user: () => later(() => 'ada') })
    return inPage(feed, firstError, (error) => errors.next(String(error)))
  },
  'GossipFeedOptions.headers': (later) => {
    const sent = new Promise((resolve) => {
      globalThis.fetch = (_, init) => {
        resolve(new Headers(init?.headers).get('authorization'))
        return Promise.resolve(new Response(null, { status: 401 }))
      }
    })
    const headers = () => later(() => ({ authorization: 'Bearer 1' }))
    return inPage(provideGossip({ url: '/feed', user: () => 'ada', headers }), () => {
      injectCluster()
      return sent
    })
  },
  'provideGossip(options)': (later) =>
    inPage(
      provideGossip(() => later(() => ({ url: '/feed' }))),
      injectCluster,
    ),
  'injectPresence(topic)': (later) =>
    inPage(provideGossip({ feed$: NEVER }), () => injectPresence(() => later(() => 'lobby'))().size),
}

process.on('message', ([name, form]: [keyof typeof observers, Form]) => {
  void attempt(() => observers[name](forms[form] as Later)).then((outcome) => process.send?.([outcome]))
})
process.on('disconnect', () => process.exit())
