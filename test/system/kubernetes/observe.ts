/** Runs an event under load, and judges it by what users, logs and Prometheus show. */
import { setTimeout as delay } from 'node:timers/promises'
import { from, mergeMap } from 'rxjs'
import { seconds } from '../../../bench/lib/report.js'
import { within } from '../chaos/deployment.js'
import type { KubernetesEvent } from './event.js'
import { listPods } from './kubectl.js'
import type { Line, Logs } from './logs.js'
import { shell } from './programs.js'
import { alertsSince } from './prometheus.js'
import { fetchText, type Request, Users } from './users.js'

export const header = [
  'event',
  'result',
  'failed requests',
  'failed commands',
  'slowest command',
  'lost commands',
  'lost writes',
  'over the limit',
  'wrong runs',
]

export interface Outcome {
  /** The cells under `header`. */
  readonly row: readonly string[]
  /** Each promise of the guide that was not kept. */
  readonly problems: readonly string[]
  /** Each request that has failed for a reason that the event allows. */
  readonly excused?: readonly string[]
}

export const rowWithoutFigures = ({ title }: KubernetesEvent, result: string): string[] => [
  title,
  result,
  ...header.slice(2).map(() => '–'),
]

/** The users are there for this long before and after the event. */
const marginMs = 3000

/** The hits of one key that a rate limiter would let through. */
const rateLimit = 10

export const observe = async (event: KubernetesEvent, logs: Logs): Promise<Outcome> => {
  const { title, isFault = false, lostPods, excuses = {}, maxCommandMs = Infinity, expectedWarnings = [] } = event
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
  const firstCommands = await users.createEntities()
  const startMs = Date.now()
  const running = delay(marginMs).then(run)
  const requests = [...firstCommands, ...(await users.sendUntil(from(running.then(() => delay(marginMs)))))]
  const endMs = Date.now()

  const commands = requests.filter(({ route }) => route === 'command')
  const others = requests.filter(({ route }) => route !== 'command')
  const confirmed = commands.filter(hasSucceeded)
  const lostCommands = await wrongCommands(serviceIp, confirmed)
  const lostWrites = await missingWrites(requests)
  const exceeded = exceededLimits(requests)
  const runs = await runsOfJob(logs, startMs, endMs)
  const wrongRuns = runs.filter(({ pods }) => pods.length !== 1)
  const nameOf = ({ route, connectedMs }: Request): string =>
    `/${route} at ${seconds(connectedMs - startMs - marginMs)}`
  const course = { startMs: startMs + marginMs, pods, lines: logs().filter(({ atMs }) => atMs >= startMs) }
  const excuseOf = (request: Request): string | undefined =>
    Object.keys(excuses).find((name) => excuses[name]!(request, course))
  const describe = (request: Request): string => `${nameOf(request)} failed: ${request.error}`
  const failed = requests.filter((request) => !hasSucceeded(request))
  const excused = failed.filter((request) => excuseOf(request) !== undefined).map(describe)
  problems.push(
    ...lostCommands,
    ...lostWrites,
    ...failed.filter((request) => excuseOf(request) === undefined).map(describe),
    ...confirmed
      .filter((command) => durationMs(command) > maxCommandMs)
      .map((command) => `${nameOf(command)} took ${durationMs(command)} ms`),
    ...wrongRuns
      .filter(({ pods }) => pods.length === 0 || lostPods === undefined)
      .map(({ second, pods }) => `the job of second ${second} ran on [${pods.join()}]`),
  )
  if (!isFault) {
    const warnings = warningsSince(logs(), startMs)
    const hasCountedAlone = warnings.some((warning) => warning.includes('the rate limit'))
    problems.push(
      ...(hasCountedAlone ? [] : exceeded),
      ...warnings.filter((warning) => !expectedWarnings.some((pattern) => pattern.test(warning))),
      ...(await alertsSince(startMs)).map((alert) => `${alert} has fired`),
    )
  }
  const slowestMs = Math.max(...confirmed.map(durationMs))
  const counts = [lostCommands, lostWrites, exceeded, wrongRuns].map(({ length }) => `${length}`)
  const failures = [others, commands].map((some) => failuresOf(some, excuseOf))
  return { row: [title, await running, ...failures, `${slowestMs} ms`, ...counts], problems, excused }
}

const hasSucceeded = ({ error }: Request): boolean => error === undefined

const durationMs = ({ connectedMs, endMs }: Request): number => endMs - connectedMs

/** For example `3/100 (1 in flight, 2 before detection)`. */
const failuresOf = (requests: readonly Request[], excuseOf: (request: Request) => string | undefined): string => {
  const failed = requests.filter((request) => !hasSucceeded(request))
  const excuses = failed.flatMap((request) => excuseOf(request) ?? [])
  const counts = [...new Set(excuses)].sort().map((name) => `${excuses.filter((one) => one === name).length} ${name}`)
  const total = `${failed.length}/${requests.length}`
  return counts.length === 0 ? total : `${total} (${counts.join(', ')})`
}

/** The servers of the guides print their warnings to the standard error. Node's own warnings go there, too. */
export const warningsSince = (lines: readonly Line[], startMs: number): string[] =>
  lines
    .filter(({ atMs, stream, text }) => atMs >= startMs && stream === 'stderr' && !/^info\b/.test(text))
    .map(({ pod, text }) => `${pod} has logged: ${text}`)

/** Each command appends its id to the list of an entity, so each confirmed one must be there once. */
const wrongCommands = async (serviceIp: string, confirmed: readonly Request[]): Promise<string[]> => {
  const lists = new Map<string, readonly string[]>()
  const read = async (key: string): Promise<void> => {
    lists.set(key, JSON.parse(await fetchText(`http://${serviceIp}/list/${key}`)) as string[])
  }
  await from(new Set(confirmed.map(({ key }) => key)))
    .pipe(mergeMap(read, 16))
    .forEach(() => undefined)
  return confirmed.flatMap(({ key, id }) => {
    const count = lists.get(key)!.filter((entry) => entry === id).length
    return count === 1 ? [] : `the entity ${key} has the confirmed command ${id} ${count} times`
  })
}

/** The confirmed writes that some ready pod lacks. */
const missingWrites = async (requests: readonly Request[]): Promise<string[]> => {
  const pods = (await listPods()).filter(({ isReady }) => isReady)
  const lists = await Promise.all(pods.map(({ ip }) => fetchText(`http://${ip}:3000/written`)))
  const copies = lists.map((list) => new Set(JSON.parse(list) as string[]))
  return requests
    .filter((request) => request.route === 'write' && hasSucceeded(request))
    .filter(({ key }) => copies.length === 0 || copies.some((copy) => !copy.has(key)))
    .map(({ key }) => `the confirmed write ${key} is lost`)
}

/** The keys of the rate limit for which too many requests would have passed. */
const exceededLimits = (requests: readonly Request[]): string[] => {
  const passed = new Map<string, number>()
  for (const { route, key, body } of requests.filter(hasSucceeded)) {
    if (route === 'hit' && Number(body) <= rateLimit) passed.set(key, (passed.get(key) ?? 0) + 1)
  }
  return [...passed].flatMap(([key, count]) =>
    count > rateLimit ? `${count} hits of ${key} have passed the limit` : [],
  )
}

/** The pods on which the job has run in each second. Late runs follow in order, so the last one shows that none is still to come. */
const runsOfJob = async (logs: Logs, startMs: number, endMs: number): Promise<{ second: number; pods: string[] }[]> => {
  const first = Math.ceil(startMs / 1000)
  const last = Math.floor(endMs / 1000)
  const podsOf = (second: number, all: readonly Line[]): string[] =>
    all.filter(({ text }) => text === `job ${second}000`).map(({ pod }) => pod)
  await within(30_000, () => podsOf(last, logs()).length > 0)
  const all = logs()
  return Array.from({ length: last - first + 1 }, (_, second) => ({ second, pods: podsOf(first + second, all) }))
}
