import type { System } from './adapters.js'
import type { Broker } from './brokers.js'
import { callerOf, startProcess } from './processes.js'
import type { Commands, Load } from './server.js'

const call = callerOf<Commands>()

/** Starts three servers with one client each. The first server sends. */
export const startServers = async (system: System, redis: Broker) => {
  const clients = startProcess('clients.js')
  const servers = [startProcess('server.js'), startProcess('server.js'), startProcess('server.js')] as const
  const [sender, , last] = servers
  let seed: number | undefined
  for (const server of servers) {
    const started = await call(server, 'start', system, { seed, redisPort: redis.port })
    seed ??= started.seed
    clients.send(started.port)
    await call(server, 'ready', 0)
  }
  await call(sender, 'ready', servers.length)

  return {
    /** Emits, and waits until all servers have all messages. */
    async emit(load: Load, withClients: boolean) {
      await Promise.all(servers.map((server) => call(server, 'record', load, withClients)))
      const redisBeforeMs = redis.cpuMs()
      const startMs = await call(sender, 'emit', load)
      const recorded = await Promise.all(servers.map((server) => call(server, 'recorded')))
      const redisMs = system === 'redis' ? redis.cpuMs() - redisBeforeMs : 0
      return {
        latenciesMs: recorded.slice(1).flatMap(({ latenciesMs }) => latenciesMs),
        tookMs: Math.max(...recorded.map(({ endMs }) => endMs)) - startMs,
        cpuMs: recorded.reduce((sum, { cpuMs }) => sum + cpuMs, redisMs),
      }
    },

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
