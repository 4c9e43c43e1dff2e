// Prints what a page gets from different calls of `provideGossip`. Runs in its own process, since Angular is ESM-only.
/* eslint-disable @typescript-eslint/no-unsafe-class-instance-assignment -- Angular's injectors only implement their classes */
import '@angular/compiler'
import {
  createEnvironmentInjector,
  DestroyRef,
  type EnvironmentInjector,
  ErrorHandler,
  inject,
  InjectionToken,
  Injector,
  NgZone,
  PLATFORM_ID,
  type Provider,
  runInInjectionContext,
} from '@angular/core'
import { type GossipFeedStream, injectCluster, provideGossip } from 'grapevine-rx/angular'
import { NEVER, startWith, Subject } from 'rxjs'

type Options = Parameters<typeof provideGossip>[0]

const FEED = new InjectionToken<GossipFeedStream['feed$']>('feed')

const pageWith = (options: Options, platform: string, errorHandler: Provider = ErrorHandler): EnvironmentInjector => {
  const run = <T>(work: () => T): T => work()
  const providers = [
    errorHandler,
    { provide: NgZone, useValue: { run, runOutsideAngular: run } },
    { provide: PLATFORM_ID, useValue: platform },
    { provide: FEED, useValue: NEVER.pipe(startWith({ format: 1, kind: 'all' })) },
    provideGossip(options),
  ]
  return createEnvironmentInjector(providers, Injector.NULL as EnvironmentInjector)
}

const connectionWith = (options: Options, platform = 'browser'): string => {
  try {
    return runInInjectionContext(pageWith(options, platform), () => injectCluster().connection())
  } catch (error) {
    return String(error)
  }
}

const errorsOfHandlerThatReadsFeed = (): string[] => {
  const errors: string[] = []
  const feed$ = new Subject<never>()
  const useFactory = () => {
    const { connection } = injectCluster()
    return { handleError: ({ message }: Error) => errors.push(`${message} while ${connection()}`) }
  }
  pageWith({ feed$ }, 'browser', { provide: ErrorHandler, useFactory }).get(ErrorHandler)
  feed$.error(new Error('failed'))
  return errors
}

/** An uncaught error would end this process, and fail the test. */
const failFeedDuringDestruction = (): void => {
  const feed$ = new Subject<never>()
  const page = pageWith({ feed$ }, 'server')
  page.get(DestroyRef).onDestroy(() => feed$.error(new Error('aborted')))
  runInInjectionContext(page, () => injectCluster())
  page.destroy()
}

failFeedDuringDestruction()
process.stdout.write(
  JSON.stringify({
    factory: connectionWith(() => ({ feed$: inject(FEED) })),
    withoutUrl: connectionWith({ url: undefined as never }),
    withoutUser: connectionWith({ url: '/feed', headers: () => ({}) }),
    withoutUrlOnServer: connectionWith({ url: undefined as never }, 'server'),
    errors: errorsOfHandlerThatReadsFeed(),
  }),
)
