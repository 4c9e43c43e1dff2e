import { killProcesses } from '../../test/support/processes.js'
import { markdown, median, medianAndRange, paragraphs, progress, ratio, type Run, seconds } from '../lib/report.js'
import { startBroker } from './brokers.js'
import type { Load } from './server.js'
import { type Servers, startServers } from './servers.js'

const trickle: Load = { messages: 250, bytes: 200, perTurn: 1, intervalMs: 1 }
const flood: Load = { messages: 10_000, bytes: 200, perTurn: 100 }
const twelveSeconds: Load = { messages: 30_000, bytes: 1000, perTurn: 25, intervalMs: 10 }
/** Runs long enough for the JIT to optimize code that only executes once per turn. */
const warmUp: Load = { messages: 10_000, bytes: 200, perTurn: 1 }

/** Compares our Socket.IO adapter with the Redis adapter, and with a bare socket as a lower bound. */
export const run: Run = async ({ runs, quick }) => {
  const turns = quick ? 1 : 7 * runs
  let server = await startBroker('redis-server')
  progress('speed')
  const all = await Promise.all((['ours', 'redis', 'bare'] as const).map((system) => startServers(system, server)))
  const tables = [await speedTable(all, false, turns), await speedTable(all, true, turns)]

  progress('failures')
  const fetched = ['`fetchSockets` right after a server was killed']
  for (const servers of all.slice(0, 2)) {
    const { tookMs, sockets } = await servers.fetchAfterKill()
    fetched.push(sockets === undefined ? `fails after ${seconds(tookMs)}` : `${sockets} sockets in ${seconds(tookMs)}`)
  }
  await killProcesses()
  const growths: [number[], number[]] = [[], []]
  for (let turn = 0; turn < (quick ? 1 : 3 * runs); turn++) {
    server = await startBroker('redis-server')
    // Use fresh processes, because a flood leaves spare room in the heap that would hide the growth.
    const fresh = await Promise.all([startServers('ours', server), startServers('redis', server)])
    const grown = await Promise.all(fresh.map((servers) => servers.growthWhileOneHangs(twelveSeconds)))
    grown.forEach((bytes, i) => growths[i]!.push(bytes / 1e6))
    await killProcesses()
  }
  const memory = [
    'growth of a sender while a server hangs for 30,000 messages of 1 KB',
    ...growths.map((megabytes) => medianAndRange(megabytes, 'MB')),
  ]
  return paragraphs(
    `One of three servers on loopback emits ${flood.bytes}-byte messages to a room with one client on each server. Our adapter uses encryption. The figures are medians of ${turns} runs, with the range in parentheses.`,
    ...tables,
    markdown(['failures', 'ours', 'Redis'], [fetched, memory]),
  )
}

const sample = async (servers: Servers, withClients: boolean) => {
  const { tookMs, cpuMs } = await servers.emit(flood, withClients)
  const { latenciesMs } = await servers.emit(trickle, withClients)
  return { latenciesMs, perSecond: (1000 * flood.messages) / tookMs, cpuUs: (1000 * cpuMs) / flood.messages }
}

type Sample = Awaited<ReturnType<typeof sample>>

const latency =
  (share: number) =>
  ({ latenciesMs }: Sample) =>
    latenciesMs.toSorted((a, b) => a - b)[Math.floor(latenciesMs.length * share)]!

/**
 * Builds a table of latency, throughput and CPU time. The systems take short turns, so background load affects them
 * equally.
 */
const speedTable = async (all: readonly Servers[], withClients: boolean, turns: number): Promise<string> => {
  for (const servers of all) for (const load of [flood, warmUp]) await servers.emit(load, withClients)
  const samples = all.map((): Sample[] => [])
  for (let turn = 0; turn < turns; turn++) {
    for (const [i, servers] of all.entries()) samples[i]!.push(await sample(servers, withClients))
  }
  const row = (title: string, figure: (sample: Sample) => number, unit?: string): string[] => {
    const [ours = [], theirs = [], bare = []] = samples.map((turns) => turns.map(figure))
    const ratios = [ours, bare].map((values) => ratio(median(values) / median(theirs)))
    return [title, medianAndRange(ours, unit), medianAndRange(theirs, unit), ...ratios]
  }
  return markdown(
    [
      withClients ? 'with delivery to clients' : 'between servers',
      'ours',
      'Redis',
      'ours / Redis',
      'bare socket / Redis',
    ],
    [
      row('latency, median', latency(0.5), 'ms'),
      row('latency, p99', latency(0.99), 'ms'),
      row('messages per second', ({ perSecond }) => perSecond),
      row('CPU per message, Redis included', ({ cpuUs }) => cpuUs, 'µs'),
    ],
  )
}
