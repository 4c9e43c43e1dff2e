// Scenarios for shared maps, jobs, rate limiting and PubSub, each set up as its guide describes.
import { Controller, Get, Injectable, type ModuleMetadata } from '@nestjs/common'
import { APP_GUARD, NestFactory } from '@nestjs/core'
import { ThrottlerGuard, ThrottlerModule } from '@nestjs/throttler'
import type { Gossip } from 'grapevine-rx'
import { memoryStore } from 'grapevine-rx/testing'
import { createPubSub, type GossipPubSub } from 'grapevine-rx/graphql'
import {
  GossipService,
  InjectSharedMap,
  JobsModule,
  JobsService,
  SharedMapModule,
  sharedMapToken,
} from 'grapevine-rx/nestjs'
import { createSharedMap, type SharedMap } from 'grapevine-rx/shared-map'
import { createThrottlerStorage } from 'grapevine-rx/rate-limit'
import { PubSubEngine } from 'graphql-subscriptions'
import { setTimeout as delay } from 'node:timers/promises'
import { until } from '../../../support/polling.js'
import { gate, moduleOf, nodeBeside, quiet, startSeed } from './support.js'

const listen = async (seed: Gossip, name: string, { imports = [], ...metadata }: ModuleMetadata) => {
  const app = await NestFactory.create(moduleOf({ ...metadata, imports: [nodeBeside(seed, name), ...imports] }), quiet)
  await app.listen(0, '127.0.0.1')
  await until(() => app.get(GossipService).status === 'ready')
  return app
}

/** Writes to a store-backed map just before shutdown, and returns what the next application reads from it. */
export const storedMap = async () => {
  @Injectable()
  class Database {
    readonly store = store
  }

  @Injectable()
  class Visits {
    constructor(@InjectSharedMap('counters') readonly counters: SharedMap) {}
  }

  const store = memoryStore()
  const seed = await startSeed()
  const start = (name: string) => {
    const counters = SharedMapModule.forRootAsync('counters', {
      imports: [moduleOf({ providers: [Database], exports: [Database] })],
      inject: [Database],
      useFactory: (database: Database) => ({ store: database.store }),
    })
    return listen(seed, name, { imports: [counters], providers: [Visits] })
  }
  const a = await start('a')
  a.get(Visits).counters.set('visits', 1)
  await a.close()
  const b = await start('b')
  const visits = b.get(Visits).counters.get('visits')
  await b.close()
  await seed.leave()
  return { visits }
}

/** Shuts down during slow work that writes to a store. Returns the order in which the work and the hooks finished. */
export const workAtShutdown = async (work: 'a running job' | 'work that begins after the drain') => {
  const steps: string[] = []
  const started = gate()
  const pay = async (): Promise<void> => {
    const orders = app.get<SharedMap>(sharedMapToken('orders'))
    started.open()
    await delay(300)
    orders.set('17', 'paid')
    await orders.replicated()
    steps.push('paid')
  }
  const hooks = {
    onModuleDestroy: () => steps.push('onModuleDestroy'),
    // In a real application, the last HTTP requests may still be running at this point.
    beforeApplicationShutdown: () => {
      if (work === 'work that begins after the drain') app.get(GossipService).delayLeave('payment', pay())
    },
    onApplicationShutdown: () => steps.push('onApplicationShutdown'),
  }

  const store = memoryStore()
  const seed = await startSeed()
  const imports = [SharedMapModule.forRoot('orders', { store }), JobsModule.forRoot({ store })]
  const app = await listen(seed, 'app', { imports, providers: [{ provide: 'hooks', useValue: hooks }] })
  const job = work === 'a running job' ? app.get(JobsService).once('payment', pay) : undefined
  if (job !== undefined) await started.passed
  await Promise.all([job, app.close()])
  await seed.leave()
  return steps
}

/** Starts an application whose map uses a different store from the cluster's, and returns the error from `ready()`. */
export const refusedMap = async () => {
  const seed = await startSeed()
  await createSharedMap(seed, 'flags', { store: memoryStore() }).ready()
  const imports = [nodeBeside(seed, 'new'), SharedMapModule.forRoot('flags', { store: memoryStore() })]
  const app = await NestFactory.create(moduleOf({ imports }), quiet)
  await app.listen(0, '127.0.0.1')
  const reason = await app.get(GossipService).ready().catch(String)
  await app.close()
  await seed.leave()
  return reason
}

/**
 * Sends rate-limited requests during a deploy. Returns each response's `X-RateLimit-Remaining` header, or its status if
 * it was rejected.
 */
export const throttler = async () => {
  @Controller()
  class Hello {
    @Get()
    hello(): string {
      return 'hello'
    }
  }

  const seed = await startSeed()
  const start = (name: string) => {
    const throttlers = ThrottlerModule.forRootAsync({
      inject: [GossipService],
      useFactory: (gossip: GossipService) => ({
        throttlers: [{ limit: 10, ttl: 600_000 }],
        // Use a long timeout so that the key's owner responds in time even on a busy machine.
        storage: createThrottlerStorage(gossip, 'api', { timeoutMs: 20_000 }),
      }),
    })
    const providers = [{ provide: APP_GUARD, useClass: ThrottlerGuard }]
    return listen(seed, name, { imports: [throttlers], controllers: [Hello], providers })
  }
  const apps = [await start('a'), await start('b')]
  const answers: unknown[] = []
  const ask = async (times: number): Promise<void> => {
    for (let i = 0; i < times; i++) {
      const { ok, status, headers } = await fetch(await apps[i % apps.length]!.getUrl())
      answers.push(ok ? headers.get('x-ratelimit-remaining') : status)
    }
  }
  await ask(4)
  apps.push(await start('c'))
  await Promise.all([apps.shift()!.close(), ask(14)])
  for (const app of apps) await app.close()
  await seed.leave()
  return answers
}

export const pubSub = async () => {
  const seed = await startSeed()
  const publisher = createPubSub(seed)
  const providers = [{ provide: PubSubEngine, inject: [GossipService], useFactory: createPubSub }]
  const app = await listen(seed, 'app', { providers })
  await app.get<GossipPubSub>(PubSubEngine).ready()
  const next = app.get(PubSubEngine).asyncIterableIterator('greeted').next()
  await publisher.publish('greeted', 'hello')
  const result = await next
  await Promise.all([app.close(), seed.leave()])
  return result
}
