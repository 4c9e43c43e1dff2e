import { until } from '../../../support/polling.js'
import { gate, logged, moduleOf, nodeBeside, outcomeOf, quiet, startSeed } from './support.js'
import {
  type CallHandler,
  Controller,
  type ExecutionContext,
  Inject,
  ParseIntPipe,
  UseInterceptors,
} from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import {
  ClientProxyFactory,
  Ctx,
  EventPattern,
  MessagePattern,
  Payload,
  RpcException,
  type Server,
  Transport,
} from '@nestjs/microservices'
import { AsyncLocalStorage } from 'node:async_hooks'
import type { Gossip } from 'grapevine-rx'
import { GossipService, GossipTestingModule } from 'grapevine-rx/nestjs'
import { GossipClient, type GossipContext, gossipTransport } from 'grapevine-rx/nestjs/microservices'
import { SimulatedCluster } from 'grapevine-rx/testing'
import {
  concat,
  filter,
  finalize,
  firstValueFrom,
  interval,
  map,
  type Observable,
  of,
  take,
  tap,
  throwError,
} from 'rxjs'

const wrapping = {
  intercept: (_: ExecutionContext, next: CallHandler) =>
    next.handle().pipe(map((value: unknown) => ({ wrapped: value }))),
}

const transaction = {
  intercept: (_: ExecutionContext, next: CallHandler<string>) =>
    next.handle().pipe(tap((who) => events.push(`committed by ${who}`))),
}

const tenant = new AsyncLocalStorage<string>()
const events: string[] = []
const cancelled: string[] = []
let slow = gate()
let slowCalls = 0

@Controller()
class Handlers {
  #database = 'connecting'

  constructor(@Inject(GossipService) private readonly gossip: GossipService) {}

  onModuleInit(): void {
    this.#database = 'open'
  }

  onModuleDestroy(): void {
    this.#database = 'closed'
  }

  @MessagePattern('context')
  context(@Payload(ParseIntPipe) value: number, @Ctx() context: GossipContext): unknown[] {
    return [value, context.getPattern(), context.getPeer()]
  }

  @MessagePattern('partial')
  partial(): Observable<number> {
    return concat(
      of(1, 2),
      throwError(() => new RpcException({ code: 'SOLD_OUT', sku: 'tea' })),
    )
  }

  @MessagePattern('ticks')
  ticks(@Payload() _: unknown, @Ctx() context: GossipContext): Observable<number> {
    context.getSignal()?.addEventListener('abort', () => cancelled.push('signal'))
    return interval(5).pipe(finalize(() => cancelled.push('Observable')))
  }

  @MessagePattern('only for NATS', Transport.NATS)
  onlyForNats(): string {
    return 'wrong'
  }

  @MessagePattern('zone.*')
  zone(): string {
    return this.who()
  }

  @MessagePattern('tenant')
  tenant(): string {
    return tenant.getStore() ?? 'none'
  }

  @EventPattern('invoice', { queue: 'billing' })
  invoice(id: number): void {
    events.push(`${this.gossip.name}: ${id}`)
  }

  @MessagePattern('who')
  who(): string {
    return `${this.gossip.name}: ${this.#database}`
  }

  @MessagePattern('slow')
  async slow(): Promise<string> {
    slowCalls += 1
    await slow.passed
    return this.who()
  }

  @MessagePattern('transfer')
  @UseInterceptors(transaction)
  async transfer(@Ctx() context: GossipContext): Promise<string> {
    events.push('begun')
    context.getSignal()?.addEventListener('abort', () => events.push('abandoned'))
    await slow.passed
    return this.who()
  }

  @EventPattern('ordered')
  @UseInterceptors(wrapping)
  intercepted(sku: string): void {
    events.push(`${this.who()}: intercepted ${sku}`)
  }

  @EventPattern('ordered')
  failing(sku: string): void {
    events.push(`${this.who()}: failing ${sku}`)
    throw new Error('no stock')
  }
}

const serviceModule = (seed: Gossip, name: string) =>
  moduleOf({ imports: [nodeBeside(seed, name)], controllers: [Handlers], providers: [GossipClient] })

const startService = async (seed: Gossip, name: string) => {
  const app = await NestFactory.createMicroservice(serviceModule(seed, name), { ...gossipTransport(), ...quiet })
  await app.listen()
  return app
}

const startCaller = async (seed: Gossip, peers: number) => {
  const module = moduleOf({ imports: [nodeBeside(seed, 'caller')], providers: [GossipClient] })
  const app = await NestFactory.createApplicationContext(module, quiet)
  const client = app.get(GossipClient)
  const messages = client.unwrap()
  await firstValueFrom(messages.peers$.pipe(filter(({ size }) => size === peers)))
  return { app, messages, client }
}

export const calls = async () => {
  const seed = await startSeed()
  const service = await startService(seed, 'service')
  const { app, client, messages } = await startCaller(seed, 1)
  const call = (pattern: unknown, data: unknown = {}) => outcomeOf(client.send(pattern, data))
  const foreign$ = messages.stream('service', 'only for NATS')
  const result = {
    context: await call('context', '7'),
    partial: await call('partial'),
    ticks: await outcomeOf(client.send('ticks', {}).pipe(take(3))),
    foreign: await outcomeOf(foreign$),
  }
  await until(() => cancelled.length === 2)
  await Promise.all([app.close(), service.close(), seed.leave()])
  return { ...result, cancelled: cancelled.sort() }
}

export const hybridStart = async () => {
  const seed = await startSeed()
  const app = await NestFactory.create(serviceModule(seed, 'hybrid'), quiet)
  app.connectMicroservice(gossipTransport())
  await app.startAllMicroservices()

  // The event and the call arrive after the transport's `listen` but before `onModuleInit`.
  const caller = await startCaller(seed, 1)
  await outcomeOf(caller.client.emit('ordered', 'tea'))
  const who = outcomeOf(caller.client.send('who', {}))
  app
    .get(GossipClient)
    .unwrap()
    .answer('ping', () => 'pong')
  await outcomeOf(caller.messages.request('hybrid', 'ping'))
  await app.listen(0, '127.0.0.1')
  app.get(GossipClient).emit('ordered', 'from itself')
  await until(() => events.length === 4)
  const result = { who: await who, events: events.splice(0).sort() }
  await Promise.all([app.close(), caller.app.close(), seed.leave()])
  return result
}

/**
 * Starts six workers in turn, emitting an event right after each one's `listen()`. Returns the events they received.
 */
export const firstEvents = async () => {
  const seed = await startSeed()
  const caller = await NestFactory.createApplicationContext(
    moduleOf({ imports: [nodeBeside(seed, 'caller')], providers: [GossipClient] }),
    quiet,
  )
  const client = caller.get(GossipClient)
  await client.connect()
  const heard: number[] = []

  @Controller()
  class Worker {
    @EventPattern('first')
    first(@Payload() round: number): void {
      heard.push(round)
    }

    @MessagePattern('heard')
    count(): number {
      return heard.length
    }
  }

  for (let round = 0; round < 6; round++) {
    const module = moduleOf({ imports: [nodeBeside(seed, `worker-${round}`)], controllers: [Worker] })
    const worker = await NestFactory.createMicroservice(module, { ...gossipTransport(), ...quiet })
    await worker.listen()
    client.emit('first', round)
    await firstValueFrom(client.send('heard', {})) // uses the same connection, so it arrives after the event
    await worker.close()
  }
  await Promise.all([caller.close(), seed.leave()])
  return heard
}

/** Delays `listen` by 20 s. Returns the node's status and warnings before that call, and its status afterwards. */
export const slowHybridStart = async () => {
  const cluster = new SimulatedCluster()
  const module = moduleOf({ imports: [GossipTestingModule.forRoot(cluster)], controllers: [Handlers] })
  const app = await NestFactory.create(module, quiet)
  const gossip = app.get<GossipService>(GossipService)
  app.connectMicroservice(gossipTransport())
  await app.startAllMicroservices()
  await cluster.advanceByAsync(20_000)
  const before = { status: gossip.status, logged: logged.filter((line) => line.startsWith('not-ready')) }
  await app.listen(0, '127.0.0.1')
  const after = gossip.status
  await app.close()
  return { before, after }
}

export const contexts = async () => {
  const seed = await startSeed()
  const service = await startService(seed, 'service')
  const client = service.get(GossipClient)
  const call = (name: string) =>
    tenant.run(name, () =>
      firstValueFrom(client.send<string>('tenant', {}).pipe(map((seen) => [seen, tenant.getStore()]))),
    )
  const stores = await Promise.all(['ada', 'bob'].map(call))
  await Promise.all([service.close(), seed.leave()])
  return stores
}

export const callBeforeWildcard = async () => {
  const seed = await startSeed()
  const { app, client } = await startCaller(seed, 0)
  await client.connect()
  const answer = outcomeOf(client.send('zone.eu', {}))
  const service = await startService(seed, 'late')
  const result = await answer
  await Promise.all([app.close(), service.close(), seed.leave()])
  return result
}

export const queueDuringDeploy = async () => {
  const seed = await startSeed()
  const old = await startService(seed, 'old')
  const crashing = await startService(seed, 'crashing')
  const { app, client } = await startCaller(seed, 2)
  await old.get<GossipService>(GossipService).drain()
  await crashing.get<GossipService>(GossipService).stop()
  const caller = app.get<GossipService>(GossipService)
  await until(() => caller.peers.get('old')?.isDraining === true && caller.peers.get('crashing')?.status === 'failed')
  for (const id of [1, 2, 3]) await outcomeOf(client.emit('invoice', id))
  await old.close()
  const next = await startService(seed, 'next')
  await until(() => events.length === 3)
  await Promise.all([app.close(), crashing.close(), next.close(), seed.leave()])
  return events.splice(0).sort()
}

export const callsDuringShutdown = async () => {
  const seed = await startSeed()
  const old = await startService(seed, 'old')
  const { app, client } = await startCaller(seed, 1)
  slow = gate()
  const running = outcomeOf(client.send('slow', {}))
  await until(() => slowCalls === 1)
  const next = await startService(seed, 'next')
  const closed = old.close()
  await until(() => seed.peers.get('old')?.isDraining === true)
  const later = await Promise.all([1, 2, 3].map(() => outcomeOf(client.send('who', {}))))
  await old.get<GossipService>(GossipService).drain() // the shutdown would continue here if it didn't wait for running calls
  await new Promise(setImmediate)
  slow.open()
  await closed
  await Promise.all([app.close(), next.close(), seed.leave()])
  return { running: await running, later: later.flat() }
}

export const abandonedCallDuringShutdown = async () => {
  const seed = await startSeed()
  const old = await startService(seed, 'old')
  const { app, client } = await startCaller(seed, 1)
  slow = gate()
  const call = client.send('transfer', {}).subscribe()
  await until(() => events.includes('begun'))
  call.unsubscribe()
  await until(() => events.includes('abandoned'))
  const closed = old.close()
  await until(() => seed.peers.get('old')?.isDraining === true)
  await old.get<GossipService>(GossipService).drain() // the shutdown would continue here if it didn't wait for the handler
  await new Promise(setImmediate)
  slow.open()
  await closed
  await Promise.all([app.close(), seed.leave()])
  return events.splice(0)
}

export const patternWithLineBreak = async () => {
  const seed = await startSeed()
  const { app, client } = await startCaller(seed, 0)
  await outcomeOf(client.emit('a\nb', {}))
  await Promise.all([app.close(), seed.leave()])
  return logged.splice(0)
}

@Controller()
class MixedQueues {
  @EventPattern('paid')
  clearCache(id: number): void {
    events.push(`cleared ${id}`)
  }

  @EventPattern('paid', { queue: 'mail' })
  sendMail(id: number): void {
    events.push(`mailed ${id}`)
  }
}

/** Starts a `MixedQueues` service with the given transport options. Returns `'listens'` or the startup error. */
export const startWithMixedQueues = async (options: { readonly queue?: string }) => {
  const seed = await startSeed()
  const module = moduleOf({ imports: [nodeBeside(seed, 'service')], controllers: [MixedQueues] })
  const app = await NestFactory.createMicroservice(module, { ...gossipTransport(options), ...quiet })
  const result = await app.listen().then(() => 'listens', String)
  await Promise.all([app.close(), seed.leave()])
  return result
}

export const clientAsCustomClass = () =>
  Promise.resolve({ customClass: GossipClient as never })
    .then((options) => ClientProxyFactory.create(options))
    .then(() => 'created', String)

/**
 * Returns the outcomes of two calls, the first of which makes the processing start hook reject. Both have metadata
 * with an `undefined` value.
 */
export const rejectingHook = async () => {
  @Controller()
  class Prices {
    @MessagePattern('price')
    price(): number {
      return 42
    }
  }

  const imports = [GossipTestingModule.forRoot(new SimulatedCluster())]
  const module = moduleOf({ imports, controllers: [Prices], providers: [GossipClient] })
  const app = await NestFactory.createMicroservice(module, { ...gossipTransport(), ...quiet })
  let calls = 0
  const { serverInstance } = app as unknown as { serverInstance: Server }
  const hook = (_: unknown, __: unknown, done: () => Promise<unknown>): Promise<unknown> =>
    ++calls === 1 ? Promise.reject(new Error('no tenant')) : done()
  serverInstance.setOnProcessingStartHook(hook)
  await app.listen()
  const client = app.get(GossipClient)
  // NestJS 11 has no dispatch hook, and so no metadata.
  const hooks: Partial<Pick<GossipClient, 'setOnDispatchHook'>> = client
  hooks.setOnDispatchHook?.((packet) => {
    packet.metadata = { user: undefined as never }
  })
  const outcomes = [await outcomeOf(client.send('price', 1)), await outcomeOf(client.send('price', 1))]
  await app.close()
  return outcomes
}

/**
 * Stops a queue's only replica, and emits an event every second. Starts the next replica after three events, then stops
 * that one for good. Returns what the queue received, and what was logged.
 */
export const queueWithOneReplica = async () => {
  logged.length = 0
  const billed: number[] = []
  @Controller()
  class Billing {
    @EventPattern('ordered')
    bill(order: number): void {
      billed.push(order)
    }
  }

  const cluster = new SimulatedCluster()
  const start = async (name: string, controllers = [Billing]) => {
    const imports = [GossipTestingModule.forRoot(cluster, name, { autoAdvance: false })]
    const module = moduleOf({ imports, controllers, providers: [GossipClient] })
    const options = { ...gossipTransport({ queue: 'billing' }), ...quiet }
    const app = await cluster.settle(NestFactory.createMicroservice(module, options))
    await cluster.settle(app.listen())
    await cluster.advanceByAsync(3000)
    return app
  }
  const client = (await start('shop', [])).get(GossipClient)
  const emitAfterStopping = async (replica: { close(): Promise<void> }, orders: number[]): Promise<void> => {
    await cluster.settle(replica.close())
    for (const order of orders) {
      await cluster.advanceByAsync(1000)
      client.emit('ordered', order)
    }
  }
  await emitAfterStopping(await start('old'), [1, 2, 3])
  const next = await start('next')
  await cluster.advanceByAsync(15_000)
  const loggedAtRestart = [...logged]
  await emitAfterStopping(next, [4, 5, 6])
  await cluster.advanceByAsync(15_000)
  return { billed, loggedAtRestart, logged: logged.splice(0) }
}

/**
 * Stands a queue's replicas down, and emits an event every second for 30 s. Then either the replicas return, or the
 * sender shuts down. Returns what each replica received, the shortest wait, and what was logged.
 */
export const queueDuringStandDown = async (replicas: number, end: 'return' | 'shutdown') => {
  logged.length = 0
  const cluster = new SimulatedCluster()
  const billed: { order: number; replica: string; waitedMs: number }[] = []
  @Controller()
  class Billing {
    constructor(@Inject(GossipService) private readonly gossip: GossipService) {}

    @EventPattern('ordered')
    bill({ order, sentMs }: { order: number; sentMs: number }): void {
      billed.push({ order, replica: this.gossip.name, waitedMs: cluster.now() - sentMs })
    }
  }

  const start = async (name: string, controllers = [Billing]) => {
    const imports = [GossipTestingModule.forRoot(cluster, name, { autoAdvance: false })]
    const module = moduleOf({ imports, controllers, providers: [GossipClient] })
    const options = { ...gossipTransport({ queue: 'billing' }), ...quiet }
    const app = await cluster.settle(NestFactory.createMicroservice(module, options))
    await cluster.settle(app.listen())
    return app
  }
  const shop = await start('shop', [])
  const names = Array.from({ length: replicas }, (_, i) => `billing-${i}`)
  for (const name of names) await start(name)
  const reasons = names.map((name) => cluster.gossip(name).standDown('maintenance'))
  await cluster.advanceByAsync(3000)
  for (let order = 1; order <= 30; order++) {
    shop.get(GossipClient).emit('ordered', { order, sentMs: cluster.now() })
    await cluster.advanceByAsync(1000)
  }
  const shortestWaitMs = Math.min(...billed.map(({ waitedMs }) => waitedMs))
  if (end === 'shutdown') await cluster.settle(shop.close())
  else for (const reason of reasons) reason.unsubscribe()
  await cluster.advanceByAsync(15_000)
  return {
    orders: billed.map(({ order }) => order).sort((one, other) => one - other),
    replicas: new Set(billed.map(({ replica }) => replica)).size,
    shortestWaitSeconds: Math.floor(shortestWaitMs / 1000),
    missed: logged.splice(0).filter((line) => line.includes('Event pattern')),
  }
}
