import { forkNode, killProcesses } from '../../test/support/processes.js'
import { callerOf } from '../lib/commands.js'
import { paragraphs, type Run, sum } from '../lib/report.js'
import { startBroker } from './brokers.js'
import { compare, samplerFor } from './compare.js'
import type { Commands, System } from './nestjs-peer.js'

const call = callerOf<Commands>()
const sparsePauseMs = 66

type Sampler = Awaited<ReturnType<typeof startTwo>>

/**
 * Measures `ClientProxy.send` calls to a `@MessagePattern` handler, over the cluster and over Nest's built-in
 * transports.
 */
export const run: Run = async ({ runs, quick }) => {
  const turns = quick ? 1 : 7 * runs
  const systems = Object.entries({
    "Nest's NATS transport": await startTwo('nats'),
    'the same with `noAsyncTraces`': await startTwo('tunedNats'),
    "Nest's TCP transport": await startTwo('tcp'),
    'grapevine-rx': await startTwo('ours'),
  })
  const tableFor = (title: string, ...parameters: Parameters<Sampler>): Promise<string> =>
    compare(title, turns, Object.fromEntries(systems.map(([name, sample]) => [name, () => sample(...parameters)])))
  const tables = [
    await tableFor('calls, 100 in flight', 'send', 10_000, 100),
    await tableFor('calls, 1 in flight', 'send', 2000, 1),
    await tableFor('sparse calls', 'sendSparsely', quick ? 5 : 60, sparsePauseMs),
  ]
  await killProcesses()
  return paragraphs(
    'The two NestJS processes communicate over loopback, and only grapevine-rx uses encryption. Each request and response is an object with two fields. ' +
      `The figures are medians of ${turns} samples, and CPU time covers all processes, including the broker. ` +
      `Sparse calls are ${sparsePauseMs} ms apart, and their CPU time includes what the processes use while idle.`,
    ...tables,
  )
}

const startTwo = async (system: System) => {
  // Give each NATS variant its own broker, or both services would answer every call.
  const broker = system === 'nats' || system === 'tunedNats' ? await startBroker('nats-server') : undefined
  const service = forkNode(new URL('nestjs-peer.js', import.meta.url))
  const caller = forkNode(new URL('nestjs-peer.js', import.meta.url))
  await call(caller, 'startCaller', system, await call(service, 'startService', system, broker?.port ?? 0))
  const sample = samplerFor(
    async () => sum([broker?.cpuMs() ?? 0, await call(service, 'cpuMs'), await call(caller, 'cpuMs')]),
    async () => sum([await call(service, 'allocatedBytes'), await call(caller, 'allocatedBytes')]),
  )
  return (command: 'send' | 'sendSparsely', calls: number, pace: number) =>
    sample(calls, () => call(caller, command, calls, pace))
}
