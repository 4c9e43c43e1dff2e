import { forkNode, killProcesses } from '../../test/support/processes.js'
import { callerOf } from '../lib/commands.js'
import { digits, markdown, median, paragraphs, progress, ratio, type Run, sum } from '../lib/report.js'
import { type Broker, startBroker } from '../messages/brokers.js'
import type { Commands, System } from './server.js'
import { userCount, Users } from './users.js'

const call = callerOf<Commands>()
const inFlight = 30
const pauseMs = 2

/** The table label for each store. The first store is the baseline. */
const titles: Record<System, string> = {
  redis: 'rate-limit-redis',
  exact: 'grapevine-rx, exact',
  tolerant: 'grapevine-rx, `tolerance: 0.1`',
  memory: 'memory store, which counts in one process only',
}

/**
 * Three Express processes that use the same kind of store, along with their users and the results of each round so far.
 */
interface Contender {
  readonly title: string
  readonly users: Users
  /** Returns the combined CPU time of the servers and Redis. */
  readonly cpuMs: () => Promise<number>
  readonly figures: Record<Figure, number[]>
}

type Figure = 'perSecond' | 'cpuUs' | 'singleMs'

/** Measures a rate-limited Express app from its HTTP clients' point of view. */
export const run: Run = async ({ runs, quick }) => {
  const { warmUps, rounds, requests } = quick
    ? { warmUps: 1, rounds: 1, requests: 600 }
    : { warmUps: 4, rounds: 5 * runs, requests: 6000 }
  const redis = await startBroker('redis-server')
  const contenders: Contender[] = []
  for (const system of Object.keys(titles) as System[]) contenders.push(await start(system, redis))

  // The contenders take turns, so background load affects them equally.
  progress(`${inFlight} requests in flight`)
  for (let round = 0; round < warmUps + rounds; round++) {
    for (const { users, cpuMs, figures } of contenders) {
      const cpuBeforeMs = await cpuMs()
      figures.perSecond.push(await users.sendMany(requests, inFlight))
      figures.cpuUs.push((1000 * ((await cpuMs()) - cpuBeforeMs)) / requests)
    }
  }
  progress('single requests')
  for (let round = 0; round < 1 + rounds; round++) {
    for (const { users, figures } of contenders) figures.singleMs.push(await users.sendSingly(requests / 15, pauseMs))
  }
  for (const { users } of contenders) users.close()
  await killProcesses()

  return paragraphs(
    `Three Express processes on loopback serve ${userCount.toLocaleString('en')} users, each with a limit of 100. Only grapevine-rx ` +
      `uses encryption, and Redis has no replica. The figures are medians of ${rounds} rounds, and CPU time covers both the servers and Redis.`,
    tableOf(contenders, rounds),
  )
}

const start = async (system: System, redis: Broker): Promise<Contender> => {
  const servers = Array.from({ length: 3 }, () => forkNode(new URL('server.js', import.meta.url)))
  const ports: number[] = []
  let seeds: readonly string[] = []
  for (const server of servers) {
    const started = await call(server, 'start', system, seeds, redis.port)
    ports.push(started.port)
    seeds = started.seeds
  }
  return {
    title: titles[system],
    users: new Users(ports),
    cpuMs: async () => redis.cpuMs() + sum(await Promise.all(servers.map((server) => call(server, 'cpuMs')))),
    figures: { perSecond: [], cpuUs: [], singleMs: [] },
  }
}

/**
 * Builds the table from the last `rounds` rounds, since the earlier ones are warm-up. Each ratio is the median of the
 * per-round ratios.
 */
const tableOf = (contenders: readonly Contender[], rounds: number): string => {
  const cellOf = ({ figures }: Contender, figure: Figure, unit: string): string => {
    const values = figures[figure].slice(-rounds)
    const baseline = contenders[0]!.figures[figure].slice(-rounds)
    const ratios = values.map((value, round) => value / baseline[round]!)
    return `${digits(median(values))}${unit} (${ratio(median(ratios))})`
  }
  return markdown(
    ['store', `requests a second, ${inFlight} in flight`, 'CPU per request', 'a single request'],
    contenders.map((contender) => [
      contender.title,
      cellOf(contender, 'perSecond', ''),
      cellOf(contender, 'cpuUs', ' µs'),
      cellOf(contender, 'singleMs', ' ms'),
    ]),
  )
}
