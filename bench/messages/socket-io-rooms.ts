import { killProcesses } from '../../test/support/processes.js'
import { digits, markdown, median, paragraphs, progress, ratio, type Run } from '../lib/report.js'
import { startBroker } from './brokers.js'
import type { Load } from './server.js'
import { type Servers, startServers } from './servers.js'

const serverCount = 8
const loads: Readonly<Record<string, Load>> = {
  'one emit every 5 ms': { messages: 200, bytes: 200, perTurn: 1, intervalMs: 5 },
  'bursts of 100': { messages: 5000, bytes: 200, perTurn: 100 },
}
const places = { local: 'room on this server', remote: 'room on one other server' } as const
/** Runs long enough for the JIT to optimize code that only executes once per turn. */
const warmUp: Load = { messages: 5000, bytes: 200, perTurn: 1 }

/** Measures how much CPU time one emit to a small room costs the whole cluster. */
export const run: Run = async ({ runs, quick }) => {
  const redis = await startBroker('redis-server')
  const systems = ['routed', 'ours', 'sharded', 'inMemory'] as const
  const all = await Promise.all(systems.map((system) => startServers(system, redis, serverCount)))
  const rows: string[][] = []
  for (const where of ['local', 'remote'] as const) {
    progress(places[where])
    const able = where === 'local' ? all : all.slice(0, -1)
    for (const servers of able) await servers.emitToRoom(warmUp, where)
    for (const [title, load] of Object.entries(loads)) {
      const costs = await measure(able, load, where, quick ? 1 : 5 * runs)
      const cells = systems.map((_, i) => (costs[i] ? `${digits(costs[i].netUs)} (${digits(costs[i].grossUs)})` : ''))
      const [routed, , sharded] = costs as [Cost, Cost, Cost]
      const ratios = `${ratio(routed.netUs / sharded.netUs)} (${ratio(routed.grossUs / sharded.grossUs)})`
      rows.push([`${places[where]}, ${title}`, ...cells, ratios])
    }
  }
  await killProcesses()
  return paragraphs(
    `One of ${serverCount} servers on loopback emits 200-byte messages to a room with one client. The table shows the CPU time per emit in µs, summed over all servers and Redis, including delivery to the client. Figures in parentheses add the idle CPU usage over the same period, which is mostly gossip.`,
    markdown(['', '`routeByRoom`', 'without it', 'Redis sharded', 'no adapter', '`routeByRoom` / Redis sharded'], rows),
  )
}

interface Cost {
  readonly grossUs: number
  /** The cost after subtracting the processes' idle CPU time. */
  readonly netUs: number
}

/** Measures each system's cost per emit. The systems take short turns, so background load affects them equally. */
const measure = async (
  all: readonly Servers[],
  load: Load,
  where: keyof typeof places,
  turns: number,
): Promise<Cost[]> => {
  const samples = all.map((): Cost[] => [])
  for (let turn = 0; turn < turns; turn++) {
    const idle = await Promise.all(all.map((servers) => servers.idle(1000)))
    for (const [i, servers] of all.entries()) {
      const { cpuMs, tookMs } = await servers.emitToRoom(load, where)
      const idleMs = (idle[i]!.cpuMs * tookMs) / idle[i]!.tookMs
      samples[i]!.push({ grossUs: (1000 * cpuMs) / load.messages, netUs: (1000 * (cpuMs - idleMs)) / load.messages })
    }
  }
  return samples.map((costs) => ({
    grossUs: median(costs.map(({ grossUs }) => grossUs)),
    netUs: median(costs.map(({ netUs }) => netUs)),
  }))
}
