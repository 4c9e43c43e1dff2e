import 'reflect-metadata'
import { type LoggerService, Module, type ModuleMetadata, type Type } from '@nestjs/common'
import { createGossip, type Gossip } from 'grapevine-rx'
import { GossipModule, type GossipModuleOptions } from 'grapevine-rx/nestjs'
import { catchError, lastValueFrom, type Observable, of, toArray } from 'rxjs'

/** The warnings and errors logged by applications that use `quiet`. */
export const logged: string[] = []
const log = (message: unknown): void => void logged.push(String(message))
const logger: LoggerService = { log: () => undefined, warn: log, error: log }
export const quiet = { logger, abortOnError: false }

export const moduleOf = (metadata: ModuleMetadata): Type => {
  @Module(metadata)
  class AppModule {}
  return AppModule
}

export const startSeed = async (): Promise<Gossip> => {
  const seed = createGossip({ cluster: 'nest', name: 'seed' })
  await seed.start()
  return seed
}

export const nodeBeside = (seed: Gossip, name: string, options: Partial<GossipModuleOptions> = {}) =>
  GossipModule.forRoot({ cluster: 'nest', name, seeds: [`127.0.0.1:${seed.address.port}`], ...options })

/** Returns a promise, `passed`, that resolves when you call `open`. */
export const gate = (): { readonly passed: Promise<void>; readonly open: () => void } => {
  let open = (): void => undefined
  return {
    passed: new Promise<void>((resolve) => {
      open = resolve
    }),
    open,
  }
}

/** Collects a stream's values, followed by its error if it fails. */
export const outcomeOf = (stream$: Observable<unknown>): Promise<unknown[]> =>
  lastValueFrom(
    stream$.pipe(
      catchError((error: unknown) => of({ error })),
      toArray(),
    ),
  )
