// Each function sets up one adapter and returns the actions that the test uses to drive it.
import { once } from 'node:events'
import { createServer } from 'node:http'
import { Controller } from '@nestjs/common'
import { EventPattern, MessagePattern, Payload } from '@nestjs/microservices'
import type { Gossip } from 'grapevine-rx'
import { createPubSub } from 'grapevine-rx/graphql'
import type { GossipClient } from 'grapevine-rx/nestjs/microservices'
import { shareTags } from 'grapevine-rx/next'
import { createRateLimitStore, createThrottlerStorage } from 'grapevine-rx/rate-limit'
import { createAdapter } from 'grapevine-rx/socket.io'
import { firstValueFrom } from 'rxjs'
import { Server } from 'socket.io'
import { nodeOptions, note, patientMs, type Setting } from './setting.js'

export const useRateLimits = async (gossip: Gossip) => {
  const windowMs = 3_600_000
  const fixed = createRateLimitStore(gossip, 'api', { timeoutMs: patientMs })
  const sliding = createThrottlerStorage(gossip, 'api', { timeoutMs: patientMs })
  fixed.init({ windowMs })
  await Promise.all([fixed.ready(), sliding.ready()])
  const hit = async (key: string) => ({
    fixed: (await fixed.increment(key)).totalHits,
    sliding: (await sliding.increment(key, windowMs, 1000, 0, 'default')).totalHits,
  })
  return { hit: (keys: readonly string[]) => Promise.all(keys.map(hit)) }
}

export const useSocketIo = async (gossip: Gossip, { ports }: Setting) => {
  const adapter = createAdapter(gossip)
  const server = createServer()
  const io = new Server(server, { adapter, connectionStateRecovery: { maxDisconnectionDuration: 600_000 } })
  io.on('connection', async (socket) => {
    await socket.join('news')
    socket.emit('welcome')
  })
  await Promise.all([adapter.ready(), once(server.listen(ports.http, '127.0.0.1'), 'listening')])
  return {
    emitToClients: (text: string) => io.to('news').emit('news', text),
    askClients: (): Promise<unknown> => io.timeout(patientMs).emitWithAck('name'),
    countSockets: async () => (await io.in('news').fetchSockets()).length,
  }
}

@Controller()
export class NestHandlers {
  @MessagePattern('shout')
  shout(@Payload() text: string): string {
    return text.toUpperCase()
  }

  @EventPattern('news')
  read(@Payload() text: string): void {
    note('Nest event', text)
  }

  @EventPattern('task', { queue: 'workers' })
  work(@Payload() text: string): void {
    note('Nest task', text)
  }
}

export const useNest = (client: GossipClient) => ({
  callNest: (text: string) => firstValueFrom(client.send<string>('shout', text)),
  emitInNest: (pattern: 'news' | 'task', text: string) => firstValueFrom(client.emit<undefined>(pattern, text)),
})

export const useGraphQl = async (gossip: Gossip) => {
  const pubsub = createPubSub<{ posted: { text: string; at: Date } }>(gossip)
  await pubsub.subscribe('posted', ({ text, at }) => note('GraphQL event', at instanceof Date ? text : 'no date'))
  await pubsub.ready()
  return { publish: (text: string) => pubsub.publish('posted', { text, at: new Date() }) }
}

export const useNext = async (setting: Setting) => {
  const updateTags = (tags: string[]): Promise<void> => {
    for (const tag of tags) note('Next tag', tag)
    return Promise.resolve()
  }
  const handler = await shareTags({ updateTags }, nodeOptions(setting, 'next'))
  return { revalidate: (tag: string) => handler.updateTags([tag]) }
}
