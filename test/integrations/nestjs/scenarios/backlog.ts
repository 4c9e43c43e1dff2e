// What happens to the events that wait for an application to start.
import { until } from '../../../support/polling.js'
import { gate, logged, moduleOf, quiet } from './support.js'
import { Controller, Inject, type Provider } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { EventPattern } from '@nestjs/microservices'
import { mock } from 'node:test'
import { syncBuiltinESMExports } from 'node:module'
import type { AnyValues, MembershipEvent, Update } from 'grapevine-rx'
import {
  GossipService,
  GossipTestingModule,
  InjectSharedMap,
  OnMembership,
  OnUpdate,
  SharedMapModule,
} from 'grapevine-rx/nestjs'
import { GossipClient, gossipTransport } from 'grapevine-rx/nestjs/microservices'
import { createSharedMap, type SharedMap } from 'grapevine-rx/shared-map'
import { SimulatedCluster } from 'grapevine-rx/testing'

const nodeIn = (cluster: SimulatedCluster) => GossipTestingModule.forRoot(cluster, 'app', { autoAdvance: false })

const hook = (onApplicationBootstrap: () => unknown): Provider => ({
  provide: 'hook',
  useValue: { onApplicationBootstrap },
})

const warnings = (pattern: RegExp): string[] => logged.splice(0).filter((line) => pattern.test(line))

/** A peer leaves in the very step that reveals its values, most of which `updates$` delivers in later turns. */
export const departureBehindValues = async () => {
  const cluster = new SimulatedCluster({ link: { latencyMs: 0 } })
  const worker = cluster.start('worker')
  for (let i = 0; i < 5000; i++) worker.set(`url:${i}`, i)
  cluster.advanceBy(10_000)
  const gossip = cluster.start('app')
  cluster.advanceBy(10_000)
  const kinds: string[] = []

  class Routes {
    @OnUpdate()
    @OnMembership('left')
    handle({ kind }: Update<AnyValues> | MembershipEvent): void {
      kinds.push(kind)
    }
  }

  const running = { prepare: () => gossip, run: () => undefined, autoAdvance: () => cluster.autoAdvance() }
  const node = GossipTestingModule.forRoot({ ...running, settle: (work) => cluster.settle(work) }, 'app', {
    autoAdvance: false,
  })
  const leave = (): void => {
    void worker.leave({ timeoutMs: 0 })
    cluster.advanceBy(2000)
  }
  const module = moduleOf({ imports: [node], providers: [Routes, hook(leave)] })
  await (await NestFactory.createApplicationContext(module, quiet)).close()
  return { values: kinds.filter((kind) => kind === 'set').length, last: kinds.at(-1) }
}

/** A peer changes each of 100 keys 250 times during a hook. Reports what a method for `family` got of the first key. */
export const changesDuringHook = async (family: 'load' | 'load:0') => {
  const cluster = new SimulatedCluster()
  const worker = cluster.start('worker')
  const values: unknown[] = []

  class Loads {
    @OnUpdate(`${family}*`)
    onLoad({ key, value }: Update<AnyValues>): void {
      if (key === 'load:0') values.push(value)
    }
  }

  const write = (): void => {
    cluster.advanceBy(5000)
    for (let round = 0; round < 250; round++) {
      for (let key = 0; key < 100; key++) worker.set(`load:${key}`, round)
      cluster.advanceBy(1000)
    }
  }
  const module = moduleOf({
    imports: [nodeIn(cluster)],
    providers: [Loads, { provide: 'hook', useValue: { onModuleInit: write } }],
  })
  await (await NestFactory.createApplicationContext(module, quiet)).close()
  return { last: values.at(-1), isComplete: values.length === 250, warnings: warnings(/during startup/) }
}

export const firstCallsUnderFakeTimers = async () => {
  const cluster = new SimulatedCluster()
  const worker = cluster.start('worker')
  for (let i = 0; i < 2500; i++) worker.set(`price:${i}`, i)
  let calls = 0

  class Prices {
    @OnUpdate()
    onPrice(): void {
      calls++
    }
  }

  mock.timers.enable({ apis: ['setImmediate'] })
  syncBuiltinESMExports()
  const module = moduleOf({ imports: [nodeIn(cluster)], providers: [Prices, hook(() => cluster.advanceBy(10_000))] })
  const app = await NestFactory.createApplicationContext(module, quiet)
  mock.timers.reset()
  syncBuiltinESMExports()
  const callsAtStart = calls
  await app.close()
  return callsAtStart
}

export const methodThatReadsMap = async () => {
  const cluster = new SimulatedCluster({ link: { latencyMs: 5 } })
  const worker = cluster.start('worker')
  createSharedMap(worker, 'flags').set('audit', true)
  worker.set('lease', 1)
  cluster.advanceBy(3000)
  const flags: unknown[] = []

  class Audit {
    constructor(@InjectSharedMap('flags') private readonly map: SharedMap) {}

    @OnUpdate('lease')
    onLease(): void {
      flags.push(this.map.get('audit'))
    }
  }

  const module = moduleOf({ imports: [nodeIn(cluster), SharedMapModule.forRoot('flags')], providers: [Audit] })
  const app = await NestFactory.createApplicationContext(module, quiet)
  const afterInit = [...flags]
  cluster.advanceBy(10_000)
  const { status } = app.get<GossipService>(GossipService)
  await app.close()
  return { afterInit, flags, status }
}

/** Returns how many broadcasts a handler had taken when 10,000 had arrived during a hook, and after one more. */
export const broadcastsDuringHook = async () => {
  const cluster = new SimulatedCluster()
  const taken: number[] = []
  let count = 0

  @Controller()
  class Orders {
    constructor(@Inject(GossipClient) private readonly client: GossipClient) {}

    async onApplicationBootstrap(): Promise<void> {
      for (const events of [10_000, 1]) {
        for (let i = 0; i < events; i++) this.client.emit('ordered', i)
        await cluster.advanceByAsync(5000)
        taken.push(count)
      }
    }

    @EventPattern('ordered')
    onOrdered(_: unknown): void {
      count++
    }
  }

  const module = moduleOf({ imports: [nodeIn(cluster)], controllers: [Orders], providers: [GossipClient] })
  const app = await NestFactory.create(module, quiet)
  await app.connectMicroservice(gossipTransport()).listen()
  await (await app.init()).close()
  return { taken, warnings: warnings(/@EventPattern methods start/).length }
}

export const workerWithoutHooks = async () => {
  class Loads {
    @OnUpdate('load')
    onLoad(): void {}
  }

  const app = await NestFactory.create(
    moduleOf({ imports: [nodeIn(new SimulatedCluster())], providers: [Loads] }),
    quiet,
  )
  const outcome: unknown = await app
    .connectMicroservice(gossipTransport({ waitsForInit: false }))
    .listen()
    .catch(String)
  await app.close()
  return outcome
}

export const hungHookWithBufferedLogs = async () => {
  const cluster = new SimulatedCluster()
  const released = gate()
  let isHung = false
  const hang = (): Promise<void> => {
    isHung = true
    return released.passed
  }
  const module = moduleOf({ imports: [nodeIn(cluster)], providers: [hook(hang)] })
  const started = NestFactory.createApplicationContext(module, { ...quiet, bufferLogs: true })
  await until(() => isHung)
  logged.splice(0)
  cluster.advanceBy(20_000)
  const printed = warnings(/^not-ready/)
  released.open()
  await (await started).close()
  return printed
}
