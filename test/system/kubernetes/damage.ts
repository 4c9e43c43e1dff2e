/** Finds lost writes, hits that exceeded the rate limit, and job runs that started too many times. */
import type { Line } from './logs.js'
import type { Request } from './users.js'

export const hasSucceeded = ({ error }: Request): boolean => error === undefined

/** The keys in each copy of a map, by the pod or store that holds the copy. */
export type Copies = ReadonlyMap<string, ReadonlySet<string>>

/** Describes each confirmed request to a route whose key is missing from at least one copy. */
export const missingKeys = (requests: readonly Request[], route: 'write' | 'save', copies: Copies): string[] =>
  requests
    .filter((request) => request.route === route && hasSucceeded(request))
    .flatMap(({ key }) => {
      const lacking = [...copies].flatMap(([holder, keys]) => (keys.has(key) ? [] : holder))
      return lacking.length === 0 ? [] : `the confirmed ${route} ${key} is missing in ${lacking.join(', ')}`
    })

/** The number of hits per key that a rate limiter would allow. */
const rateLimit = 10

/** Describes each rate limit key for which too many of these requests would have been allowed. */
export const exceededLimits = (requests: readonly Request[]): string[] => {
  const passed = new Map<string, number>()
  for (const { route, key, body } of requests.filter(hasSucceeded)) {
    if (route === 'hit' && Number(body) <= rateLimit) passed.set(key, (passed.get(key) ?? 0) + 1)
  }
  return [...passed].flatMap(([key, count]) =>
    count > rateLimit ? `${count} hits of ${key} have passed the limit` : [],
  )
}

/**
 * How long a hit may precede its warning. A pod only warns once the hit has waited for the rate limit's `timeoutMs`.
 */
const beforeWarningMs = 1000
/** How long a hit may follow a warning. A pod that keeps counting locally repeats its warning after this time. */
const afterWarningMs = 10_000

/** Returns whether a pod may have counted this hit locally, judging by when the pods logged `rate-limit-local`. */
export const isNearWarning = ({ startMs, endMs }: Request, warnings: readonly Pick<Line, 'atMs'>[]): boolean =>
  warnings.some(({ atMs }) => endMs >= atMs - beforeWarningMs && startMs <= atMs + afterWarningMs)

/** How long a pod may keep trying a seed that has left: the 30 s DNS cache, plus time to exit and to time out. */
const staleSeedMs = 60_000

/**
 * Returns whether a line warns about an unresponsive seed whose pod had recently left. If rollouts follow each other
 * quickly, a cached DNS answer can list only such pods, and a new pod then has to wait for that answer to expire.
 */
export const isAboutDepartedSeed = (warning: Line, lines: readonly Line[]): boolean => {
  const host = /\(unreachable\): the seed (\S+):\d+ does not answer/.exec(warning.text)?.[1]
  if (host === undefined) return false
  const earlier = lines.filter(({ atMs }) => atMs <= warning.atMs)
  const seed = earlier.findLast(({ text }) => text === `address ${host}`)
  const left = seed && earlier.find(({ atMs, text }) => atMs > seed.atMs && text === `${seed.pod} left`)
  return left !== undefined && warning.atMs - left.atMs <= staleSeedMs
}

/** The job's run for one second of the event. */
export interface Run {
  readonly second: number
  readonly starts: readonly { readonly pod: string; readonly attempt: number }[]
}

/**
 * Returns whether a lost pod started the run and exactly one later attempt repeated it. The same attempt must never
 * start twice, even during a partition.
 */
export const isRepeatOfLostRun = ({ starts: [first, repeat, ...more] }: Run, lostPods: readonly string[]): boolean => {
  if (first === undefined || repeat === undefined || more.length > 0) return false
  return lostPods.includes(first.pod) && repeat.attempt > first.attempt
}
