// The entry point of a test application that uses every feature through the public API. The test runs it as a child
// process and calls its actions over IPC.
import 'reflect-metadata'
import { Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import {
  GossipModule,
  GossipService,
  JobsModule,
  JobsService,
  MessagesService,
  PresenceService,
} from 'grapevine-rx/nestjs'
import { GossipClient, gossipTransport } from 'grapevine-rx/nestjs/microservices'
import { NestHandlers, useGraphQl, useNest, useNext, useRateLimits, useSocketIo } from './adapters.js'
import { useJobs, useMaps, useMessages, usePresence, useValues } from './features.js'
import { type Call, nodeOptions, note, type Setting, tell } from './setting.js'

const start = async (setting: Setting) => {
  const imports = [GossipModule.forRoot(nodeOptions(setting, 'gossip')), JobsModule.forRoot()]
  @Module({ imports, controllers: [NestHandlers], providers: [GossipClient] })
  class AppModule {}

  // eslint-disable-next-line @typescript-eslint/no-unsafe-class-instance-assignment -- Nest declares its options as a class
  const app = await NestFactory.createMicroservice(AppModule, { ...gossipTransport(), logger: false })
  const gossip = app.get(GossipService)
  gossip.diagnostics$.subscribe(({ severity, kind, message }) => note(severity, `${kind}: ${message}`))
  const features = {
    ...useValues(gossip),
    ...(await useMessages(gossip, app.get(MessagesService))),
    ...usePresence(gossip, app.get(PresenceService)),
    ...(await useMaps(gossip, setting)),
    ...useJobs(app.get(JobsService)),
    ...(await useRateLimits(gossip)),
    ...(await useSocketIo(gossip, setting)),
    ...useNest(app.get(GossipClient)),
    ...(await useGraphQl(gossip)),
    ...(await useNext(setting)),
  }
  await app.listen()
  return { ...features, ready: () => undefined, leave: () => app.close() }
}

export type Actions = Awaited<ReturnType<typeof start>>

const started = start(JSON.parse(process.argv[2]!) as Setting)

const answer = async ({ id, action, args }: Call): Promise<void> => {
  try {
    const run = (await started)[action as keyof Actions] as (...args: readonly unknown[]) => unknown
    tell({ kind: 'result', id, value: await run(...args) })
  } catch (error) {
    tell({ kind: 'error', id, message: String(error) })
  }
}

process.on('message', (call: Call) => void answer(call))
process.on('disconnect', () => process.exit())
// Matches the warning about an unreadable format, whose wording differs between releases.
const unreadableFormat = /of the ("[^"]+" )?format/
// The node that `shareTags` starts for Next.js only reports problems as process warnings.
process.on('warning', ({ message }) => note(unreadableFormat.test(message) ? 'error' : 'warning', message))
