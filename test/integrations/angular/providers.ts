// Prints what a page gets from different calls of `provideGossip`. Runs in its own process, since Angular is ESM-only.
/* eslint-disable @typescript-eslint/no-unsafe-class-instance-assignment -- Angular's injectors only implement their classes */
import '@angular/compiler'
import {
  createEnvironmentInjector,
  type EnvironmentInjector,
  ErrorHandler,
  inject,
  InjectionToken,
  Injector,
  NgZone,
  PLATFORM_ID,
  runInInjectionContext,
} from '@angular/core'
import { type GossipFeedStream, injectCluster, provideGossip } from 'grapevine-rx/angular'
import { NEVER, startWith } from 'rxjs'

const FEED = new InjectionToken<GossipFeedStream['feed$']>('feed')

const connectionWith = (options: Parameters<typeof provideGossip>[0], platform = 'browser'): string => {
  const run = <T>(work: () => T): T => work()
  const providers = [
    ErrorHandler,
    { provide: NgZone, useValue: { run, runOutsideAngular: run } },
    { provide: PLATFORM_ID, useValue: platform },
    { provide: FEED, useValue: NEVER.pipe(startWith({ format: 1, kind: 'all' })) },
    provideGossip(options),
  ]
  const injector = createEnvironmentInjector(providers, Injector.NULL as EnvironmentInjector)
  try {
    return runInInjectionContext(injector, () => injectCluster().connection())
  } catch (error) {
    return String(error)
  }
}

process.stdout.write(
  JSON.stringify({
    factory: connectionWith(() => ({ feed$: inject(FEED) })),
    withoutUrl: connectionWith({ url: undefined as never }),
    withoutUrlOnServer: connectionWith({ url: undefined as never }, 'server'),
  }),
)
