import { randomBytes } from 'node:crypto'
import { setTimeout } from 'node:timers/promises'
import { createEntities, replicatedMemory } from '../../src/entities/index.js'
import { forkNode, killProcesses, type RunningProcess } from '../../test/support/processes.js'
import { SimulatedDeployment } from '../../test/support/simulated-deployment.js'
import { callerOf } from '../lib/commands.js'
import {
  digits,
  markdown,
  median,
  milliseconds,
  paragraphs,
  progress,
  ratio,
  type Run,
  sideBySide,
  sum,
  whole,
} from '../lib/report.js'
import { type Broker, startBroker } from '../messages/brokers.js'
import type { Commands, System } from './node.js'

type Row = readonly [title: string, figure: string]

const call = callerOf<Commands>()
const titles: Record<System, string> = {
  backup: 'entities',
  'no-wait': '`waitForBackup: false`',
  redis: 'Redis `INCR`',
}
const systems = Object.keys(titles) as System[]
const count = (value: number): string => Math.round(value).toLocaleString('en')

/** Counters on three processes: their speed beside Redis, and their moves. */
export const run: Run = async ({ runs, quick }) => {
  const [rounds, entities] = quick ? [1, 20_000] : [3 * runs, 1_000_000]
  const redis = await startBroker('redis-server')
  const key = randomBytes(32).toString('base64')
  const seeds = [] as string[]
  const start = async (): Promise<RunningProcess> => {
    const node = forkNode(new URL('node.js', import.meta.url), [], { nodeOptions: ['--expose-gc'] })
    seeds.push(await call(node, 'start', seeds, key, redis.port))
    if (seeds.length > 3) await call(node, 'watchTurns')
    while ((await call(node, 'ownedShards')) === 0) await setTimeout(100)
    return node
  }
  const nodes = [await start(), await start(), await start()]
  const speed = await compare(nodes, redis, rounds, quick ? 200 : 1000)
  const rows = await move(nodes, start, entities)
  await killProcesses()
  rows.push(...(await simulate(rounds)))
  return paragraphs(
    'Three processes on loopback, with `encryptionKeys`. One of them sends commands to 10,000 counters. Redis has no TLS and no ' +
      `replica, and its client is ioredis. Each figure is the median of ${rounds} rounds.`,
    speed,
    markdown(['', 'measured'], rows),
  )
}

/** The systems take turns. The first round only warms up. */
const compare = async (
  nodes: readonly RunningProcess[],
  redis: Broker,
  rounds: number,
  durationMs: number,
): Promise<string> => {
  const cpuMs = async () => sum(await Promise.all(nodes.map((node) => call(node, 'cpuMs')))) + redis.cpuMs()
  const samples: { system: System; perSecond: number; cpuUs: number; aloneMs: number }[] = []
  for (let round = 0; round <= rounds; round++) {
    for (const system of systems) {
      const beforeMs = await cpuMs()
      const { count, perSecond } = await call(nodes[0]!, 'load', system, 100, durationMs)
      const cpuUs = (1000 * ((await cpuMs()) - beforeMs)) / count
      const { medianMs: aloneMs } = await call(nodes[0]!, 'load', system, 1, durationMs / 5)
      progress(`${system}: ${whole(perSecond)} a second, ${digits(cpuUs)} µs of CPU each`)
      if (round > 0) samples.push({ system, perSecond, cpuUs, aloneMs })
    }
  }
  const of = (system: System, figure: 'perSecond' | 'cpuUs' | 'aloneMs'): number =>
    median(samples.filter((sample) => sample.system === system).map((sample) => sample[figure]))
  return sideBySide(
    Object.values(titles),
    systems.map((system) => ({
      'commands a second, 100 in flight': `${count(of(system, 'perSecond'))} (${ratio(of(system, 'perSecond') / of('redis', 'perSecond'))})`,
      'CPU of all processes for each': `${digits(of(system, 'cpuUs'))} µs`,
      'one command alone': milliseconds(of(system, 'aloneMs')),
    })),
  )
}

/** A process joins, one leaves, and one is killed. After each step, a sample of the counters must be complete. */
const move = async (
  nodes: RunningProcess[],
  start: () => Promise<RunningProcess>,
  entities: number,
): Promise<Row[]> => {
  const [caller, leaving, killed] = nodes as [RunningProcess, RunningProcess, RunningProcess]
  const onAll = (command: 'liveHeapBytes' | 'takeLongestTurnMs') =>
    Promise.all(nodes.map((node) => call(node, command)))
  const heapBefore = sum(await onAll('liveHeapBytes'))
  await call(caller, 'addToAll', 'backup', entities, 1)
  const heap = sum(await onAll('liveHeapBytes')) - heapBefore
  await Promise.all(nodes.map((node) => call(node, 'watchTurns')))
  const listedFromMs = performance.now()
  const listed = await call(caller, 'countIds')
  if (listed !== entities) throw new Error(`ids() gives ${listed} of ${entities} counters`)
  const listingMs = [performance.now() - listedFromMs, Math.max(...(await onAll('takeLongestTurnMs')))]
  const steps = {
    join: async () => nodes.push(await start()),
    leave: () => call(leaving, 'leave'),
    kill: () => nodes.splice(nodes.indexOf(killed), 1)[0]!.kill('SIGKILL'),
  }
  const turnsMs: number[] = []
  for (const [name, step] of Object.entries(steps)) {
    await step()
    const found = await call(caller, 'addToAll', 'backup', entities, 0, 100)
    if (found !== entities / 100) throw new Error(`after the ${name}, ${found} of ${entities / 100} counters are left`)
    turnsMs.push(Math.max(...(await onAll('takeLongestTurnMs'))))
    progress(`${name}: the longest turn took ${milliseconds(turnsMs.at(-1)!)}`)
  }
  return [
    [`heap for each of ${count(entities)} counters, both copies`, `${whole(heap / entities)} B`],
    [
      '`ids()` of all of them: time, and CPU of the longest turn of an event loop',
      listingMs.map(milliseconds).join(', '),
    ],
    [
      'CPU of the longest turn of an event loop while they move: join, leave, kill',
      turnsMs.map(milliseconds).join(', '),
    ],
  ]
}

const simulate = async (seeds: number): Promise<Row[]> => {
  const waitsMs = { deploy: [] as number[], crash: [] as number[] }
  for (let seed = 1; seed <= seeds; seed++) {
    const commands = { add: (count: number) => ({ state: count + 1 }) }
    const deployment = new SimulatedDeployment(
      ({ gossip }) => createEntities(gossip, 'counter', { store: replicatedMemory(), initial: 0, commands }),
      { seed, link: { latencyMs: 1 } },
    )
    deployment.startAll(['a', 'b', 'c'], 5000)
    const { cluster } = deployment
    const counters = deployment.on('a')
    const longestWaitMs = async (forMs: number): Promise<number> => {
      let longestMs = 0
      for (const endMs = cluster.scheduler.now() + forMs; cluster.scheduler.now() < endMs;) {
        const fromMs = cluster.scheduler.now()
        await cluster.settle(Promise.all(Array.from({ length: 200 }, (_, i) => counters.dispatch(`key-${i}`, 'add'))))
        longestMs = Math.max(longestMs, cluster.scheduler.now() - fromMs)
      }
      return longestMs
    }
    deployment.start('d')
    const joinMs = await longestWaitMs(150)
    cluster.leave('b')
    waitsMs.deploy.push(Math.max(joinMs, await longestWaitMs(150)))
    cluster.advanceBy(3000)
    cluster.crash('c')
    waitsMs.crash.push(await longestWaitMs(100))
  }
  const longest = [waitsMs.deploy, waitsMs.crash].map((all) => milliseconds(Math.max(...all)))
  return [['longest wait of a command in a deploy, and after a crash (simulated, links of 1 ms)', longest.join(', ')]]
}
