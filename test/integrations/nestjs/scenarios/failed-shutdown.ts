import type { ServerResponse } from 'node:http'
import { until } from '../../../support/polling.js'
import type { closeHooks } from '../applications.js'
import { gate, logged, moduleOf, nodeBeside, quiet, startSeed } from './support.js'
import { NestFactory } from '@nestjs/core'
import { ExpressAdapter } from '@nestjs/platform-express'
import { GossipModule, GossipService } from 'grapevine-rx/nestjs'
import { createSharedMap } from 'grapevine-rx/shared-map'

/** Closes an application in which a hook or the HTTP adapter writes to a shared map and then throws. */
export const failedShutdown = async (step: (typeof closeHooks)[number] | 'adapter') => {
  const seed = await startSeed()
  const seen = createSharedMap(seed, 'notes')
  const fail = (): never => {
    notes.set('last', 'write')
    throw new Error(`${step} failed`)
  }
  const adapter = Object.assign(new ExpressAdapter(), step === 'adapter' && { close: fail })
  const providers = [{ provide: 'failing', useValue: { [step]: fail } }]
  const app = await NestFactory.create(moduleOf({ imports: [nodeBeside(seed, 'failing')], providers }), adapter, quiet)
  const gossip = app.get<GossipService>(GossipService)
  const notes = createSharedMap(gossip, 'notes')
  await app.listen(0, '127.0.0.1')
  await Promise.all([gossip.ready(), seen.ready()])

  const outcome = await app.close().then(() => 'closed', String)
  const node = gossip.status
  await gossip.stop() // as if the process had exited
  await until(() => seed.peers.get('failing')?.status !== 'alive')
  const result = { outcome, node, peer: seed.peers.get('failing')?.status, last: seen.get('last') }
  adapter.getHttpServer().close()
  await seed.leave()
  return result
}

/** Fails a shutdown during a request, which is answered afterwards or never. Returns what the client got. */
export const failedShutdownDuringRequest = async (isAnswered: boolean) => {
  const arrived = gate()
  const failed = gate()
  const close = (): never => {
    setImmediate(failed.open)
    throw new Error('adapter failed')
  }
  const adapter = Object.assign(new ExpressAdapter(), { close })
  const shutdown = { timeoutMs: isAnswered ? 25_000 : 1000 }
  const imports = [GossipModule.forRoot({ cluster: 'nest', shutdown })]
  const app = await NestFactory.create(moduleOf({ imports }), adapter, quiet)
  app.use((_: unknown, response: ServerResponse) => {
    arrived.open()
    if (isAnswered) void failed.passed.then(() => response.end('answered'))
  })
  await app.listen(0, '127.0.0.1')
  const answer = fetch(await app.getUrl()).then(
    (response) => response.text(),
    () => 'cut off',
  )
  await arrived.passed
  const outcome = await app.close().then(() => 'closed', String)
  adapter.getHttpServer().close()
  return { outcome, answer: await answer, node: app.get<GossipService>(GossipService).status }
}

/** Returns the error from closing an application that has no node, in a process where another one has had a node. */
export const failedShutdownWithoutNode = async () => {
  const imports = [GossipModule.forRoot({ cluster: 'nest' })]
  await (await NestFactory.createApplicationContext(moduleOf({ imports }), quiet)).close()
  const adapter = Object.assign(new ExpressAdapter(), { close: () => Promise.reject(new Error('adapter failed')) })
  const app = await NestFactory.create(moduleOf({}), adapter, { ...quiet, abortOnError: true })
  const before = logged.length
  return { outcome: await app.close().then(() => 'closed', String), logged: logged.slice(before) }
}

/** Starts an application whose `onModuleDestroy` hook throws, and leaves it running until a signal arrives. */
export const awaitingSignal = async (seedPort: number) => {
  const node = GossipModule.forRoot({
    cluster: 'nest',
    name: 'failing',
    seeds: [`127.0.0.1:${seedPort}`],
    shutdown: { delayMs: 0 },
  })
  const failing = { onModuleDestroy: () => Promise.reject(new Error('the pool is already closed')) }
  const module = moduleOf({ imports: [node], providers: [{ provide: 'failing', useValue: failing }] })
  const app = await NestFactory.createApplicationContext(module, quiet)
  app.enableShutdownHooks(['SIGTERM'], { useProcessExit: true })
  await app.get<GossipService>(GossipService).ready()
}
