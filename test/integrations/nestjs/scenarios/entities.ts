// Entities, the rate limit and the PubSub, wired as their guides show.
import { Controller, Get, Injectable, type ModuleMetadata, Param } from '@nestjs/common'
import { APP_FILTER, APP_GUARD, NestFactory } from '@nestjs/core'
import { ThrottlerGuard, ThrottlerModule } from '@nestjs/throttler'
import type { Gossip } from 'grapevine-rx'
import { createEntities, type Entities, Refusal } from 'grapevine-rx/entities'
import { memoryStore } from 'grapevine-rx/testing'
import { createPubSub, type GossipPubSub } from 'grapevine-rx/graphql'
import {
  EntitiesExceptionFilter,
  EntitiesModule,
  entitiesToken,
  GossipService,
  InjectEntities,
} from 'grapevine-rx/nestjs'
import { createThrottlerStorage } from 'grapevine-rx/rate-limit'
import { PubSubEngine } from 'graphql-subscriptions'
import { setTimeout as delay } from 'node:timers/promises'
import { z } from 'zod'
import { gate, moduleOf, nodeBeside, quiet, startSeed, until } from './support.js'

const listen = async (seed: Gossip, name: string, { imports = [], ...metadata }: ModuleMetadata) => {
  const app = await NestFactory.create(moduleOf({ ...metadata, imports: [nodeBeside(seed, name), ...imports] }), quiet)
  await app.listen(0, '127.0.0.1')
  await until(() => app.get(GossipService).status === 'ready')
  return app
}

export const entities = async () => {
  @Injectable()
  class Settings {
    readonly firstCount = 0
  }

  @Injectable()
  class Visits {
    constructor(@InjectEntities('counter') readonly counters: Entities<number, { add: typeof add }>) {}
  }

  const store = memoryStore()
  const add = (count: number, by: number) => ({ state: count + by, reply: count + by })
  const seed = await startSeed()
  const start = (name: string) => {
    const counters = EntitiesModule.forRootAsync('counter', {
      imports: [moduleOf({ providers: [Settings], exports: [Settings] })],
      inject: [Settings],
      useFactory: ({ firstCount }: Settings) => ({ store, initial: firstCount, commands: { add } }),
    })
    const imports = [counters, EntitiesModule.forRoot('other', { store, initial: 0, commands: { add } })]
    return listen(seed, name, { imports, providers: [Visits] })
  }
  const a = await start('a')
  const counts = [await a.get(Visits).counters.dispatch('visits', 'add', 1)]
  const b = await start('b')
  counts.push(await b.get(Visits).counters.dispatch('visits', 'add', 1))
  await a.close()
  counts.push(await b.get(Visits).counters.dispatch('visits', 'add', 1))
  await b.close()
  await seed.leave()
  return { counts }
}

/** The order of a slow event handler and the hooks of a provider, in the only process that has the entities. */
export const handlerAtShutdown = async (dispatched: 'before the shutdown' | 'after the drain') => {
  const steps: string[] = []
  const store = memoryStore()
  const started = gate()
  const commands = {
    place: () => ({ state: 'placed', events: [{ kind: 'placed' as const }] }),
    pay: () => ({ state: 'paid' }),
  }
  const orders = EntitiesModule.forRoot('order', {
    store,
    initial: 'new',
    commands,
    onEvent: {
      placed: async (_, { id, dispatch }) => {
        started.open()
        await delay(300)
        await dispatch(id, 'pay')
        steps.push('paid')
      },
    },
  })
  const placeOrder = async (): Promise<void> => {
    await app.get<Entities<string, typeof commands>>(entitiesToken('order')).dispatch('17', 'place')
    await started.passed
  }
  const noteHook = async (hook: string): Promise<void> => {
    const waiting = (await store.due(['order'], Number.MAX_SAFE_INTEGER, 1)) as readonly unknown[]
    steps.push(waiting.length === 0 ? hook : `${hook} before the commit`)
  }
  const hooks = {
    onModuleDestroy: () => noteHook('onModuleDestroy'),
    // The last HTTP requests also dispatch at this time.
    beforeApplicationShutdown: () => (dispatched === 'after the drain' ? placeOrder() : undefined),
    onApplicationShutdown: () => noteHook('onApplicationShutdown'),
  }

  const seed = await startSeed()
  const app = await listen(seed, 'app', { imports: [orders], providers: [{ provide: 'hooks', useValue: hooks }] })
  if (dispatched === 'before the shutdown') await placeOrder()
  await app.close()
  await seed.leave()
  return steps
}

/** Why the node of an application is not ready whose entities cannot join those of the cluster. */
export const refusedEntities = async () => {
  const options = { store: memoryStore(), initial: 0, commands: {} }
  const seed = await startSeed()
  await createEntities(seed, 'counter', options).ready()
  const imports = [nodeBeside(seed, 'new'), EntitiesModule.forRoot('counter', { ...options, store: memoryStore() })]
  const app = await NestFactory.create(moduleOf({ imports }), quiet)
  await app.listen(0, '127.0.0.1')
  const reason = await app.get(GossipService).ready().catch(String)
  await app.close()
  await seed.leave()
  return reason
}

/** The header `X-RateLimit-Remaining` of each allowed request, and the status of each other one. */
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
        // The owner answers in time also on a busy machine.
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

/** The HTTP responses for the errors of entities. */
export const entityErrors = async () => {
  const commands = {
    buy: (_: number, seats: number) => {
      if (seats === 9) throw new Refusal('FULL', 'sold out', { free: 1 })
      if (seats === 13) throw new Error('a secret')
      return { reply: 'x'.repeat(70_000) }
    },
  }

  @Controller()
  class Shop {
    constructor(@InjectEntities('show') readonly shows: Entities<number, typeof commands>) {}

    @Get(':seats')
    async buy(@Param('seats') seats: string) {
      const idempotencyKey = seats === '9' ? 'refused' : 'k' // a refusal uses up its key
      await this.shows.dispatch('x', 'buy', Number(seats), { idempotencyKey })
      return {}
    }
  }

  const seed = await startSeed()
  const schema = { buy: z.number().positive('too few') }
  const app = await listen(seed, 'a', {
    imports: [EntitiesModule.forRoot('show', { store: memoryStore(), initial: 0, commands, schema })],
    controllers: [Shop],
    providers: [{ provide: APP_FILTER, useClass: EntitiesExceptionFilter }],
  })
  const buy = async (seats: number) => {
    const response = await fetch(`${await app.getUrl()}/${seats}`)
    return { status: response.status, ...((await response.json()) as object) }
  }
  const responses = []
  for (const seats of [9, 0, 13, 1, 1, 2]) responses.push(await buy(seats))
  await app.get(Shop).shows.close()
  responses.push(await buy(1))
  await app.close()
  await seed.leave()
  return responses
}
