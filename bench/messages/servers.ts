import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import type { System } from './adapters.js'
import type { Redis } from './redis.js'
import type { Commands, Load } from './server.js'

const running = new Set<ChildProcess>()

const start = (file: string): ChildProcess => {
  const child = fork(fileURLToPath(new URL(file, import.meta.url)))
  running.add(child)
  return child
}

export const stopServers = (): void => {
  for (const child of running) child.kill('SIGKILL')
  running.clear()
}

/** Runs a command in a server. A lost message shows as a timeout. */
const call = async <K extends keyof Commands>(
  server: ChildProcess,
  name: K,
  ...parameters: Parameters<Commands[K]>
) => {
  server.send([name, ...parameters])
  const [answer] = (await once(server, 'message', { signal: AbortSignal.timeout(60_000) })) as unknown[]
  return (answer as { result: Awaited<ReturnType<Commands[K]>> }).result
}

/** Starts three servers with one client each. The first server sends. */
export const startServers = async (system: System, redis: Redis) => {
  const clients = start('clients.js')
  const servers = [start('server.js'), start('server.js'), start('server.js')] as const
  const [sender, , last] = servers
  let seed: number | undefined
  for (const server of servers) {
    const started = await call(server, 'start', system, { seed, redis })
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
