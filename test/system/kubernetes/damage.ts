/** Finds lost writes, hits beyond the rate limit, and runs of the job that have started too often. */
import type { Line } from './logs.js'
import type { Request } from './users.js'

export const hasSucceeded = ({ error }: Request): boolean => error === undefined

/** The keys of a map, by the pod or the store that holds them. */
export type Copies = ReadonlyMap<string, ReadonlySet<string>>

/** The confirmed requests of a route whose key some copy lacks. */
export const missingKeys = (requests: readonly Request[], route: 'write' | 'save', copies: Copies): string[] =>
  requests
    .filter((request) => request.route === route && hasSucceeded(request))
    .flatMap(({ key }) => {
      const lacking = [...copies].flatMap(([holder, keys]) => (keys.has(key) ? [] : holder))
      return lacking.length === 0 ? [] : `the confirmed ${route} ${key} is missing in ${lacking.join(', ')}`
    })

/** The hits of one key that a rate limiter would let through. */
const rateLimit = 10

/** The keys of the rate limit for which too many of these requests would have passed. */
export const exceededLimits = (requests: readonly Request[]): string[] => {
  const passed = new Map<string, number>()
  for (const { route, key, body } of requests.filter(hasSucceeded)) {
    if (route === 'hit' && Number(body) <= rateLimit) passed.set(key, (passed.get(key) ?? 0) + 1)
  }
  return [...passed].flatMap(([key, count]) =>
    count > rateLimit ? `${count} hits of ${key} have passed the limit` : [],
  )
}

/** A pod warns only after its hit has waited for the `timeoutMs` of the rate limit. */
const beforeWarningMs = 1000
/** A pod that goes on counting alone repeats its warning after this time. */
const afterWarningMs = 10_000

/** Whether a pod may have counted this hit alone, judged by the lines in which the pods have reported `rate-limit-local`. */
export const isNearWarning = ({ startMs, endMs }: Request, warnings: readonly Pick<Line, 'atMs'>[]): boolean =>
  warnings.some(({ atMs }) => endMs >= atMs - beforeWarningMs && startMs <= atMs + afterWarningMs)

/** The run of the job for one second of the event. */
export interface Run {
  readonly second: number
  readonly starts: readonly { readonly pod: string; readonly attempt: number }[]
}

/** A lost pod has begun the run, and one later attempt has repeated it. No attempt may start twice, even in a partition. */
export const isRepeatOfLostRun = ({ starts: [first, repeat, ...more] }: Run, lostPods: readonly string[]): boolean => {
  if (first === undefined || repeat === undefined || more.length > 0) return false
  return lostPods.includes(first.pod) && repeat.attempt > first.attempt
}
