import { moduleOf, quiet } from './support.js'
import { type Application, closeHooks, type Hook, startHooks } from '../applications.js'
import { Controller, type DynamicModule, type INestApplicationContext, Inject } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { CqrsModule, EventBus, EventsHandler } from '@nestjs/cqrs'
import { EventEmitter2, EventEmitterModule, OnEvent } from '@nestjs/event-emitter'
import { EventPattern, MessagePattern } from '@nestjs/microservices'
import { Test } from '@nestjs/testing'
import { setImmediate } from 'node:timers/promises'
import type { AnyValues, MembershipEvent, Update } from 'grapevine-rx'
import { GossipModule, GossipService, GossipTestingModule, OnMembership, OnUpdate } from 'grapevine-rx/nestjs'
import { GossipClient, gossipTransport } from 'grapevine-rx/nestjs/microservices'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { interval, merge, noop } from 'rxjs'

class Accident extends Error {}

const succeeds = (work: Promise<unknown>): Promise<boolean> =>
  work.then(
    () => true,
    (error: unknown) => (error instanceof Accident ? false : Promise.reject(error as Error)),
  )

/** Starts and closes an application, and returns the promises in docs/guides/nestjs-deploys.md that it broke. */
export const brokenPromises = async ({ kind, parts, injectsOptions, initsTwice, accident, changes }: Application) => {
  const broken = new Set<string>()
  const check = (promise: string, holds: boolean): void => {
    if (!holds) broken.add(promise)
  }
  const cluster = new SimulatedCluster()
  const pass = async (ms: number): Promise<void> => {
    cluster.advanceBy(ms)
    await setImmediate()
  }
  const peer = cluster.start('peer')
  interval(200, cluster.scheduler).subscribe((count) => peer.set('count', count))
  const ends: string[] = []
  peer.membership$.subscribe((event) => event.peer !== 'worker' && ends.push(event.kind))
  let worker = cluster.start('worker')
  worker.set('url', 'first')
  /** What the node reported about the worker, and what decorated methods were told. */
  const story = { reported: [] as string[], told: [] as string[] }
  const tell = (lines: string[], event: Update<AnyValues> | MembershipEvent): void => {
    if (event.peer === 'worker') lines.push(`${event.kind} ${'key' in event ? JSON.stringify(event.value) : ''}`)
  }
  const pending = [...changes]
  const changeWorker = async (): Promise<void> => {
    const change = pending.shift()
    if (worker.status === 'stopped') worker = cluster.start('worker')
    else if (change === 'set') worker.set('url', pending.length)
    else if (change === 'delete') worker.delete('url')
    else if (change === 'leave') void worker.leave()
    await pass(2000)
  }
  const counts = { decorated: [] as unknown[], emitter: [] as unknown[], cqrs: [] as unknown[] }
  const countsInHooks: unknown[] = []
  const pings = { emitted: 0, taken: 0 }
  const hooks: Hook[] = []
  let main!: Main
  let app: INestApplicationContext | undefined
  let closed: Promise<void> | undefined
  let running = 0
  const isClosing = (): boolean => closed !== undefined

  class Counted {
    constructor(readonly count: unknown) {}
  }

  @Controller()
  class Main {
    constructor(
      @Inject(GossipService) readonly gossip: GossipService,
      @Inject(GossipClient) readonly client: GossipClient,
      @Inject(EventEmitter2) private readonly emitter: EventEmitter2,
      @Inject(EventBus) private readonly bus: EventBus,
    ) {
      merge(gossip.membership$, gossip.updates$).subscribe((event) => tell(story.reported, event))
      main = this // eslint-disable-line @typescript-eslint/no-this-alias -- for modules that don't inject the node
    }

    @OnUpdate('count')
    async onCount({ value }: { value: unknown }): Promise<void> {
      check('decorated methods get each event once', !counts.decorated.includes(value))
      check('decorated methods stop before the shutdown hooks', !hooks.includes('onModuleDestroy'))
      counts.decorated.push(value)
      this.emitter.emit('counted', value)
      this.bus.publish(new Counted(value))
      check('the event emitter hears decorated methods', counts.emitter.includes(value))
      check('CQRS hears decorated methods', counts.cqrs.includes(value))
      running++
      await setImmediate()
      running--
    }

    @OnUpdate('url')
    @OnMembership()
    onWorker(event: Update<AnyValues> | MembershipEvent): void {
      tell(story.told, event)
    }

    @OnEvent('counted')
    onCounted(count: unknown): void {
      counts.emitter.push(count)
    }

    @MessagePattern('ping')
    ping(): void {}

    @EventPattern('pinged')
    onPinged(_: unknown): void {
      check('microservice events wait for decorated methods', counts.decorated.length > 0)
      pings.taken++
    }
  }

  @EventsHandler(Counted)
  class CountedHandler {
    handle({ count }: Counted): void {
      counts.cqrs.push(count)
    }
  }

  const starting = async (hook: Hook, isFirstRound: boolean): Promise<void> => {
    const { gossip, client } = main
    if (isClosing()) return // Nest may go on with an HTTP app's hooks, even after it has closed
    await gossip.joined()
    await pass(2000)
    await changeWorker()
    if (!isFirstRound || isClosing()) return
    check('the node becomes ready after the last hook', gossip.status === 'starting')
    const waitsFor = String(gossip.statusDetails.waitsFor)
    check('the node says that it waits for a hook', /startup hooks/.test(waitsFor) && !/waitsForInit/.test(waitsFor))
    check('decorated methods wait for the startup hooks', counts.decorated.length === 0)
    countsInHooks.push(gossip.value(peer.name, 'count'))
    const replayed: string[] = []
    gossip.membership$.subscribe((event) => replayed.push(event.kind)).unsubscribe()
    check('hooks get the events of the startup', replayed.includes('joined'))
    const answer = kind === 'hybrid' && hook !== 'onModuleInit' ? client.send('ping', 0).forEach(noop) : undefined
    await answer?.catch(() => check('microservice handlers start before onApplicationBootstrap', false))
    if (kind !== 'hybrid') return
    pings.emitted++
    await client.emit('pinged', 0).forEach(noop)
  }

  const run = async (hook: Hook): Promise<void> => {
    const nth = hooks.filter((earlier) => earlier === hook).length
    hooks.push(hook)
    const isStarting = startHooks.some((name) => name === hook)
    if (accident?.hook === hook && accident.nth % (ordinary.length + 1) === nth) {
      if (accident.what === 'throw') throw new Accident()
      if (isStarting) closed = app?.close()
    }
    if (isStarting) return starting(hook, nth <= ordinary.length)
    check('the node drains before the shutdown hooks, and leaves after them', main.gossip.status === 'draining')
    check('decorated methods finish before the shutdown hooks', running === 0 || kind === 'testing')
    await pass(500)
  }

  const probe = (inject: (typeof GossipService)[]) => ({
    provide: 'probe',
    inject,
    useFactory: () => Object.fromEntries([...startHooks, ...closeHooks].map((hook) => [hook, () => run(hook)])),
  })
  const { clock } = cluster.time('peer')
  const environment = { transport: cluster.network.transport(), scheduler: cluster.scheduler, clock }
  const options = { cluster: 'simulation', host: 'app', seeds: ['peer:7000'], environment }
  const node = (): DynamicModule => {
    if (kind === 'testing') return GossipTestingModule.forRoot(cluster, 'app', { autoAdvance: false })
    const hasOptions = injectsOptions && parts.some(({ kind, isGlobal }) => kind === 'ordinary' && isGlobal)
    return GossipModule.forRootAsync({ inject: hasOptions ? ['options'] : [], useFactory: () => options })
  }
  const root = {
    imports: [] as DynamicModule[],
    controllers: [Main],
    providers: [probe([]), GossipClient, CountedHandler],
  }
  const ordinary: (typeof root.imports)[] = []
  for (const { kind, parent, isGlobal, injectsNode } of parts) {
    const imports = ordinary[parent - 1] ?? root.imports
    if (kind === 'node') imports.push(node())
    else if (kind === 'emitter') imports.push(EventEmitterModule.forRoot())
    else if (kind === 'cqrs' && isGlobal) imports.push(CqrsModule.forRoot())
    else if (kind === 'cqrs') root.imports.push({ module: CqrsModule })
    else {
      const providers = [probe(injectsNode ? [GossipService] : []), { provide: 'options', useValue: true }]
      const module = { module: moduleOf({}), global: isGlobal, imports: [], providers, exports: ['options'] }
      imports.push(module)
      ordinary.push(module.imports)
    }
  }

  const keep = <T extends INestApplicationContext>(created: T): T => {
    app = created
    return created
  }
  const start = async (): Promise<unknown> => {
    if (kind === 'standalone') return keep(await NestFactory.createApplicationContext(moduleOf(root), quiet))
    if (kind === 'microservice') {
      const service = keep(await NestFactory.createMicroservice(moduleOf(root), { ...gossipTransport(), ...quiet }))
      if (initsTwice) await service.init()
      return closed ?? service.listen()
    }
    if (kind === 'testing') {
      const module = keep(await Test.createTestingModule(root).setLogger(quiet.logger).compile())
      if (initsTwice) await module.init()
      return closed ?? keep(module.createNestApplication(quiet)).init()
    }
    const server = keep(await NestFactory.create(moduleOf(root), quiet))
    if (kind === 'hybrid') await server.connectMicroservice(gossipTransport()).listen()
    await server.init()
    if (initsTwice) await server.init()
    return closed ?? server.listen(0, '127.0.0.1')
  }

  const live = async (): Promise<void> => {
    const hasStarted = await succeeds(start())
    if (hasStarted && !isClosing()) {
      const missed = countsInHooks.filter((count) => !counts.decorated.includes(count))
      check('decorated methods start with the app', counts.decorated.length > 0)
      check('decorated methods get what happened during the hooks', missed.length === 0)
    }
    await pass(5000)
    if (!isClosing()) check('the node is ready if the app started', (main.gossip.status === 'ready') === hasStarted)
    if (hasStarted && !isClosing())
      check('decorated methods get one history', story.told.join() === story.reported.join())
    if (hasStarted && !isClosing()) check('early microservice events arrive once', pings.taken === pings.emitted)
    if (app === undefined) return main.gossip.stop() // Nest doesn't return a context that failed to start
    await succeeds(closed ?? app.close()) // NestJS 11 rejects if a hook has thrown
    await pass(5000)
    check('the node has left when the app has closed', main.gossip.status === 'stopped' && ends.at(-1) === 'left')
  }
  const life = live().catch((error: unknown) => check(`nothing else fails, but got ${String(error)}`, false))
  const deadlineMs = performance.now() + 20_000
  while (await Promise.race([life.then(() => false), pass(50).then(() => performance.now() < deadlineMs)]));
  check('nothing hangs', performance.now() < deadlineMs)
  return [...broken]
}
