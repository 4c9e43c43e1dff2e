/** Runs an event under load, and judges it by what users, logs and Prometheus show. */
import { setTimeout as delay } from 'node:timers/promises'
import { from } from 'rxjs'
import { seconds } from '../../bench/lib/report.js'
import { within } from '../drill/deployment.js'
import type { KubernetesEvent } from './events.js'
import { listPods } from './kubectl.js'
import type { Line, Logs } from './logs.js'
import { shell } from './programs.js'
import { alertsSince } from './prometheus.js'
import { fetchText, type Request, sendRequests } from './users.js'

export const header = ['event', 'result', 'failed requests', 'slowest', 'lost writes', 'wrong runs']

export interface Outcome {
  /** The cells under `header`. */
  readonly row: readonly string[]
  /** Each promise of the guide that was not kept. */
  readonly problems: readonly string[]
}

/** The users are there for this long before and after the event. */
const marginMs = 3000

export const observe = async (event: KubernetesEvent, logs: Logs): Promise<Outcome> => {
  const { title, isFault = false, recoveryMs = 0 } = event
  const problems: string[] = []
  const serviceIp = await shell('kubectl get service orders --output=jsonpath={.spec.clusterIP}')
  const startMs = Date.now()
  const running = delay(marginMs)
    .then(() => event.run(logs))
    .catch((error: unknown) => {
      problems.push(String(error))
      return 'FAILED'
    })
  const requests = await sendRequests(serviceIp, from(running.then(() => delay(marginMs))))
  const endMs = Date.now()

  const failed = requests.filter(({ error }) => error !== undefined)
  const isExcused = (request: Request): boolean => recoveryMs > 0 && request.startMs < startMs + marginMs + recoveryMs
  const lost = await lostWrites(requests)
  const runs = await wrongRuns(logs, startMs, endMs)
  problems.push(
    ...failed
      .filter((request) => !isExcused(request))
      .map(({ route, startMs: atMs, error }) => `/${route} failed after ${seconds(atMs - startMs)}: ${error}`),
    ...lost.map((id) => `the confirmed write ${id} is lost`),
    ...runs,
    ...(isFault ? [] : warningsSince(logs(), startMs)),
    ...(isFault ? [] : (await alertsSince(startMs)).map((alert) => `${alert} has fired`)),
  )
  const slowestMs = Math.max(...requests.map((request) => request.endMs - request.startMs))
  const counts = [`${failed.length}/${requests.length}`, `${slowestMs} ms`, `${lost.length}`, `${runs.length}`]
  return { row: [title, await running, ...counts], problems }
}

/** The server of the guide prints each diagnostic to the standard error, with its severity first. Node's own warnings go there, too. */
export const warningsSince = (lines: readonly Line[], startMs: number): string[] =>
  lines
    .filter(({ atMs, stream, text }) => atMs >= startMs && stream === 'stderr' && !text.startsWith('info '))
    .map(({ pod, text }) => `${pod} has logged: ${text}`)

/** The confirmed writes that some ready pod lacks. */
const lostWrites = async (requests: readonly Request[]): Promise<string[]> => {
  const pods = (await listPods()).filter(({ isReady }) => isReady)
  const lists = await Promise.all(pods.map(({ ip }) => fetchText(`http://${ip}:3000/written`)))
  const copies = lists.map((list) => new Set(JSON.parse(list) as string[]))
  return requests
    .filter(({ route, error }) => route === 'write' && error === undefined)
    .map(({ id }) => id)
    .filter((id) => copies.length === 0 || copies.some((copy) => !copy.has(id)))
}

/** The job must run once for each second. Late runs follow in order, so the last one shows that none is still to come. */
const wrongRuns = async (logs: Logs, startMs: number, endMs: number): Promise<string[]> => {
  const first = Math.ceil(startMs / 1000)
  const last = Math.floor(endMs / 1000)
  const runsOf = (second: number, all: readonly Line[]): Line[] => all.filter(({ text }) => text === `job ${second}000`)
  await within(30_000, () => runsOf(last, logs()).length > 0)
  const all = logs()
  return Array.from({ length: last - first + 1 }, (_, index) => runsOf(first + index, all)).flatMap((runs, index) =>
    runs.length === 1 ? [] : `the job of second ${index} ran on [${runs.map(({ pod }) => pod).join()}]`,
  )
}
