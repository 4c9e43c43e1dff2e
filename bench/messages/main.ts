import { createMessages } from '../../src/features/messages/index.js'
import { SimulatedCluster } from '../../src/tools/testing/index.js'
import { forkNode, killProcesses } from '../../test/support/processes.js'
import { callerOf } from '../lib/commands.js'
import { markdown, paragraphs, progress, type Run, sum } from '../lib/report.js'
import { type Broker, startBroker } from './brokers.js'
import { compare, samplerFor } from './compare.js'
import type { Commands, System } from './peer.js'

const call = callerOf<Commands>()
const requests = 20_000
const inFlight = 100
const values = 50_000
const tickMs = 10

/**
 * Compares requests with NATS and bare sockets, compares remote Observables with `send`, and counts the broadcasts lost
 * during interruptions.
 */
export const run: Run = async ({ runs, quick }) => {
  const turns = quick ? 1 : 7 * runs
  const ticks = quick ? 100 : 1000
  const broker = await startBroker('nats-server')
  const start = (system: System) => startThree(system, broker)
  const [ours, nats, tunedNats, bare] = await Promise.all([
    start('ours'),
    start('nats'),
    start('tunedNats'),
    start('bare'),
  ])
  progress('requests')
  const requestTable = await compare(`requests, ${inFlight} in flight`, turns, {
    NATS: nats.request,
    'NATS with `noAsyncTraces`': tunedNats.request,
    'grapevine-rx': ours.request,
    'bare sockets': bare.request,
  })
  progress('streams')
  const streamTable = await compare('values from one process', turns, {
    '`send`': () => ours.receive('send'),
    'remote Observable': () => ours.receive('stream'),
  })
  progress('interruptions')
  const lost = [
    ['a receiver is paused with SIGSTOP', `${await ours.lostInPause(ticks)} of ${ticks}`],
    ['a receiver is cut off (simulated)', `${await lostInPartition(ticks)} of ${ticks}`],
  ]
  await killProcesses()
  return paragraphs(
    'One process alternates requests between two others over loopback. Only grapevine-rx uses encryption. Each value is an object with two fields. ' +
      `The figures are medians of ${turns} samples, and CPU time covers all processes, including the broker.`,
    requestTable,
    streamTable,
    markdown([`for ${(ticks * tickMs) / 1000} s`, 'broadcasts lost'], lost),
  )
}

const startThree = async (system: System, broker: Broker) => {
  const processes = {
    a: forkNode(new URL('peer.js', import.meta.url)),
    b: forkNode(new URL('peer.js', import.meta.url)),
    caller: forkNode(new URL('peer.js', import.meta.url)),
  }
  const { b, caller } = processes
  const ports: number[] = []
  for (const [name, child] of Object.entries(processes))
    ports.push(await call(child, 'start', system, name, ports, broker.port))
  const cpuMs = async () =>
    broker.cpuMs() + sum(await Promise.all(Object.values(processes).map((child) => call(child, 'cpuMs'))))
  const allocatedBytes = async () =>
    sum(await Promise.all(Object.values(processes).map((child) => call(child, 'allocatedBytes'))))
  const sample = samplerFor(cpuMs, allocatedBytes)
  return {
    request: () => sample(requests, () => call(caller, 'request', requests, inFlight)),
    receive: (by: 'send' | 'stream') => sample(values, () => call(caller, 'receive', values, by)),
    async lostInPause(ticks: number) {
      b.kill('SIGSTOP')
      await call(caller, 'broadcastTicks', ticks, tickMs)
      b.kill('SIGCONT')
      return call(b, 'missingTicks', ticks)
    },
  }
}

/**
 * Counts the broadcasts lost in a simulated partition. A real one requires root, so that's left to `npm run
 * test:hosts`.
 */
const lostInPartition = async (ticks: number): Promise<number> => {
  const cluster = new SimulatedCluster()
  const start = (name: string) => createMessages(cluster.start(name))
  const a = start('a')
  const b = start('b')
  start('c')
  let missing = ticks
  b.of$('tick').subscribe(() => {
    missing -= 1
  })
  cluster.advanceBy(10_000)
  cluster.network.partition(['b'])
  for (let i = 0; i < ticks; i++) {
    a.broadcast('tick', i)
    cluster.advanceBy(tickMs)
  }
  cluster.network.heal()
  cluster.advanceBy(10_000)
  return missing
}
