/** Runs an event under load, and evaluates it based on user requests, logs and Prometheus. */
import assert from 'node:assert/strict'
import { setTimeout as delay } from 'node:timers/promises'
import { from } from 'rxjs'
import { within } from '../../support/polling.js'
import { seconds } from '../../../bench/lib/report.js'
import { storedMap } from '../chaos/stored-map.js'
import {
  type Copies,
  exceededLimits,
  hasSucceeded,
  isAboutDepartedSeed,
  isNearWarning,
  isRepeatOfLostRun,
  missingKeys,
  type Run,
} from './damage.js'
import type { KubernetesEvent } from './event.js'
import { listPods } from './kubectl.js'
import type { Line, Logs } from './logs.js'
import { databaseUrl, victim } from './machines.js'
import { shell } from './programs.js'
import { alertsSince } from './prometheus.js'
import { fetchText, type Request, Users } from './users.js'

export const header = [
  'event',
  'result',
  'failed requests',
  'failed saves',
  'slowest',
  'lost saves',
  'lost writes',
  'over the limit',
  'wrong runs',
]

export interface Outcome {
  /** The event's row in the results table, with one cell per column of `header`. */
  readonly row: readonly string[]
  /** The ways in which the guide's promises were broken. */
  readonly problems: readonly string[]
  /** The requests that failed for a reason that the event allows. */
  readonly excused?: readonly string[]
}

export const rowWithoutFigures = ({ title }: KubernetesEvent, result: string): string[] => [
  title,
  result,
  ...header.slice(2).map(() => '–'),
]

/** How long users send requests before and after the event. */
const marginMs = 3000

/**
 * How long a save may take to reach every pod. Saving only waits for the store, and other pods get the value either
 * from its writer or within two polls of the store.
 */
const spreadMs = 10_000

export const observe = async (event: KubernetesEvent, logs: Logs): Promise<Outcome> => {
  const { title, isFault = false, lostPods, excuses = {}, maxRequestMs = Infinity, expectedWarnings = [] } = event
  const problems: string[] = []
  const run = (): Promise<string> =>
    event.run(logs).catch((error: unknown) => {
      problems.push(String(error))
      return 'FAILED'
    })
  if (lostPods === 'all' || event.hasOwnUsers === true) return { row: rowWithoutFigures(event, await run()), problems }

  const serviceIp = await shell('kubectl get service orders --output=jsonpath={.spec.clusterIP}')
  const pods = await listPods()
  const users = new Users(serviceIp, lostPods === 'some')
  const firstSaves = await users.saveFirstKeys()
  const startMs = Date.now()
  const running = delay(marginMs).then(run)
  const requests = [...firstSaves, ...(await users.sendUntil(from(running.then(() => delay(marginMs)))))]
  const endMs = Date.now()

  const saves = requests.filter(({ route }) => route === 'save')
  const others = requests.filter(({ route }) => route !== 'save')
  const timed = requests.filter((request) => ['owner', 'save'].includes(request.route) && hasSucceeded(request))
  const lostWrites = missingKeys(requests, 'write', await copiesOnPods('written'))
  const lostSaves = await missingSaves(requests)
  const exceeded = exceededLimits(requests)
  const runs = await runsOfJob(logs, startMs, endMs)
  const wrongRuns = runs.filter(({ starts }) => starts.length !== 1)
  const lostNames = pods.filter(({ machine }) => lostPods === 'some' && machine === victim.name).map(({ name }) => name)
  const nameOf = ({ route, connectedMs }: Request): string =>
    `/${route} at ${seconds(connectedMs - startMs - marginMs)}`
  const course = { startMs: startMs + marginMs, pods, lines: logs().filter(({ atMs }) => atMs >= startMs) }
  const excuseOf = (request: Request): string | undefined =>
    Object.keys(excuses).find((name) => excuses[name]!(request, course))
  const describe = (request: Request): string => `${nameOf(request)} failed: ${request.error}`
  const failed = requests.filter((request) => !hasSucceeded(request))
  const excused = failed.filter((request) => excuseOf(request) !== undefined).map(describe)
  problems.push(
    ...lostSaves,
    ...lostWrites,
    ...failed.filter((request) => excuseOf(request) === undefined).map(describe),
    ...timed
      .filter((request) => durationMs(request) > maxRequestMs)
      .map((request) => `${nameOf(request)} took ${durationMs(request)} ms`),
    ...wrongRuns
      .filter((run) => !isRepeatOfLostRun(run, lostNames))
      .map(({ second, starts }) => `the job of second ${second} started as ${JSON.stringify(starts)}`),
  )
  if (!isFault) {
    const lines = logs()
    const warnings = warningsSince(
      lines.filter((line) => !isAboutDepartedSeed(line, lines)),
      startMs,
    )
    const localCounts = lines.filter(({ text }) => text === 'rate-limit-local')
    problems.push(
      ...exceededLimits(requests.filter((request) => !isNearWarning(request, localCounts))),
      ...warnings.filter((warning) => !expectedWarnings.some((pattern) => pattern.test(warning))),
      ...(await alertsSince(startMs)).map((alert) => `${alert} has fired`),
    )
  }
  const slowestMs = Math.max(...timed.map(durationMs))
  const counts = [lostSaves, lostWrites, exceeded, wrongRuns].map(({ length }) => `${length}`)
  const failures = [others, saves].map((some) => failuresOf(some, excuseOf))
  return { row: [title, await running, ...failures, `${slowestMs} ms`, ...counts], problems, excused }
}

const durationMs = ({ connectedMs, endMs }: Request): number => endMs - connectedMs

/** Formats the failure count, for example `3/100 (1 in flight, 2 before detection)`. */
const failuresOf = (requests: readonly Request[], excuseOf: (request: Request) => string | undefined): string => {
  const failed = requests.filter((request) => !hasSucceeded(request))
  const excuses = failed.flatMap((request) => excuseOf(request) ?? [])
  const counts = [...new Set(excuses)].sort().map((name) => `${excuses.filter((one) => one === name).length} ${name}`)
  const total = `${failed.length}/${requests.length}`
  return counts.length === 0 ? total : `${total} (${counts.join(', ')})`
}

/**
 * Returns the warnings logged since `startMs`. Both the guides' servers and Node itself print their warnings to stderr.
 */
export const warningsSince = (lines: readonly Line[], startMs: number): string[] =>
  lines
    .filter(({ atMs, stream, text }) => atMs >= startMs && stream === 'stderr' && !/^info\b/.test(text))
    .map(({ pod, text }) => `${pod} has logged: ${text}`)

const copiesOnPods = async (route: 'written' | 'saved'): Promise<Copies> => {
  const pods = (await listPods()).filter(({ isReady }) => isReady)
  assert.ok(pods.length > 0, 'no pod is ready')
  const keysOn = async (ip: string) => new Set(JSON.parse(await fetchText(`http://${ip}:3000/${route}`)) as string[])
  return new Map(await Promise.all(pods.map(async ({ name, ip }) => [name, await keysOn(ip)] as const)))
}

/**
 * Describes each confirmed save that is missing. The store must have it immediately, and every ready pod within
 * `spreadMs`.
 */
const missingSaves = async (requests: readonly Request[]): Promise<string[]> => {
  const stored = new Set((await storedMap(databaseUrl, 'orders', 'invoices')).keys())
  let missing: string[] = []
  await within(spreadMs, async () => {
    missing = missingKeys(requests, 'save', new Map([['the store', stored], ...(await copiesOnPods('saved'))]))
    return missing.length === 0
  })
  return missing
}

/**
 * Returns the job's run for each second of the period. Late runs start in order, so it's enough to wait for the last
 * one.
 */
const runsOfJob = async (logs: Logs, startMs: number, endMs: number): Promise<Run[]> => {
  const first = Math.ceil(startMs / 1000)
  const last = Math.floor(endMs / 1000)
  const startsOf = (second: number, all: readonly Line[]): Run['starts'] =>
    all
      .filter(({ text }) => text.startsWith(`job ${second}000 attempt `))
      .map(({ pod, text }) => ({ pod, attempt: Number(text.split(' ').at(-1)) }))
  await within(30_000, () => startsOf(last, logs()).length > 0)
  const all = logs()
  return Array.from({ length: last - first + 1 }, (_, second) => ({ second, starts: startsOf(first + second, all) }))
}
