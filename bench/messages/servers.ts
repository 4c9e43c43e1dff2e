import { setTimeout } from 'node:timers/promises'
import { forkNode } from '../../test/support/processes.js'
import { callerOf } from '../lib/commands.js'
import { sum } from '../lib/report.js'
import type { System } from './adapters.js'
import type { Broker } from './brokers.js'
import type { Commands, Load } from './server.js'

const call = callerOf<Commands>()

/** Starts `count` servers with one client each. The first server is the sender. */
export const startServers = async (system: System, redis: Broker, count = 3) => {
  const clients = forkNode(new URL('clients.js', import.meta.url))
  const servers = Array.from({ length: count }, () => forkNode(new URL('server.js', import.meta.url)))
  const sender = servers[0]!
  const last = servers.at(-1)!
  const redisCpuMs = (): number => (system === 'redis' || system === 'sharded' ? redis.cpuMs() : 0)
  let seed: number | undefined
  for (const server of servers) {
    const started = await call(server, 'start', system, { seed, redisPort: redis.port })
    seed ??= started.seed
    clients.send(started.port)
    await call(server, 'ready', 0)
  }
  await call(sender, 'ready', system === 'inMemory' ? 1 : count)

  /** Runs `work`, and returns its duration and the total CPU time of the servers and Redis. */
  const costOf = async (work: () => Promise<void>) => {
    const cpuMs = async () => sum(await Promise.all(servers.map((server) => call(server, 'cpuMs')))) + redisCpuMs()
    const beforeMs = await cpuMs()
    const startMs = performance.now()
    await work()
    return { tookMs: performance.now() - startMs, cpuMs: (await cpuMs()) - beforeMs }
  }

  return {
    /** Emits the messages, and waits until every server has received them all. */
    async emit(load: Load, withClients: boolean) {
      await Promise.all(servers.map((server) => call(server, 'record', load, withClients)))
      const redisBeforeMs = redisCpuMs()
      const startMs = await call(sender, 'emit', load)
      const recorded = await Promise.all(servers.map((server) => call(server, 'recorded')))
      const redisMs = redisCpuMs() - redisBeforeMs
      return {
        latenciesMs: recorded.slice(1).flatMap(({ latenciesMs }) => latenciesMs),
        tookMs: Math.max(...recorded.map(({ endMs }) => endMs)) - startMs,
        cpuMs: recorded.reduce((sum, { cpuMs }) => sum + cpuMs, redisMs),
      }
    },

    /** Emits to a room that exists on only one server, and waits until that server has received every message. */
    async emitToRoom(load: Load, where: 'local' | 'remote') {
      const receiver = where === 'local' ? sender : last
      await call(receiver, 'join', where)
      await call(receiver, 'record', load, true)
      return costOf(async () => {
        await call(sender, 'emit', { ...load, room: where })
        await call(receiver, 'recorded')
      })
    },

    idle: (ms: number) => costOf(() => setTimeout(ms)),

    async growthWhileOneHangs(load: Load) {
      last.kill('SIGSTOP')
      return call(sender, 'growth', load)
    },

    async fetchAfterKill() {
      last.kill('SIGKILL')
      return call(sender, 'fetchSockets')
    },
  }
}

export type Servers = Awaited<ReturnType<typeof startServers>>
