/** Finds lost writes, and runs of the job that have started too often. */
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
