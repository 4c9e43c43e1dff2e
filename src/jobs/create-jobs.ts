import { Subject, Subscription } from 'rxjs'
import { pollWhile$ } from '../lib/polling.js'
import { ConfigError, type Gossip, GossipError, LifecycleError } from '../index.js'
import { checkNode, checkOptionNames } from '../lib/arguments.js'
import { show } from '../lib/show.js'
import { Job, type JobContext, type JobDefinition } from './job.js'
import { createRecords, statusesOf$ } from './progress.js'
import { Timetable } from './timetable.js'
import type { JobEvent, JobOptions, Jobs, JobsOptions, JobWork, OnceOptions, ScheduleOptions } from './types.js'

/** The work of `once` has failed. On the node that ran it, `cause` is what it threw. */
export class JobError extends GossipError {
  readonly code = 'JOB'
}

/**
 * Lets this node run scheduled and one-time jobs together with its peers. Jobs may be registered before the node starts, and end when
 * it stops. A draining node begins no run, and `leave` waits for those that it has begun.
 *
 * @throws `ConfigError` for an invalid option, or if this node has jobs already.
 * @see docs/guides/scheduled-jobs.md
 * @example
 * const jobs = createJobs(gossip)
 * jobs.schedule('report', '0 3 * * *', sendReport, { timezone: 'Europe/Berlin', role: 'worker' })
 */
export const createJobs = <V extends object>(gossip: Gossip<V>, options: JobsOptions = {}): Jobs => {
  checkNode('createJobs', gossip)
  checkOptions('createJobs', options, ['file'])
  if (nodesWithJobs.has(gossip))
    throw new ConfigError('this node has jobs already: create them once, and pass them around')
  const records = createRecords(gossip, options.file)
  nodesWithJobs.add(gossip)
  const events = new Subject<JobEvent>()
  const context: JobContext = { gossip, flags: gossip.namespace('jobs'), records, emit: (event) => events.next(event) }
  const jobs = new Map<string, Job>()
  const pendingOnce = new Map<string, Promise<void>>()

  gossip.delayLeave(
    'jobs',
    pollWhile$(() => [...jobs.values()].some((job) => job.hasClaim), context.flags.scheduler),
  )
  gossip.status$.subscribe({
    complete: () => {
      for (const job of jobs.values()) job.stop()
      events.complete()
    },
  })

  const register = (given: JobDefinition): Job => {
    if (gossip.status.kind === 'stopped') throw new LifecycleError('this node has been stopped')
    const closed: JobDefinition['closed'] = (record, cause) => {
      jobs.delete(given.key)
      given.closed(record, cause)
    }
    const definition = { ...given, closed }
    const existing = jobs.get(given.key)
    existing?.redefine(definition)
    const job = existing ?? new Job(context, definition)
    jobs.set(given.key, job)
    return job
  }

  return {
    runs$: events.asObservable(),
    statuses$: statusesOf$(records),

    schedule: (name, expression, work, options = {}) => {
      if (typeof expression !== 'string') {
        throw new ConfigError(
          `a scheduled job needs a name and then a cron expression, like "report" and "0 3 * * *", not ${show(name)} and ${show(expression)}; ` +
            'give the job the same name on all nodes',
        )
      }
      checkOptions('schedule', options, [...commonOptions, 'timezone', 'catchUpMs'])
      const timetable = new Timetable(expression, options.timezone ?? 'UTC', options.catchUpMs ?? 60_000)
      const common = definitionOf('schedule', name, work, options)
      const job = register({ ...common, timetable, keepMs: Infinity, closed: () => undefined })
      return new Subscription(() => job.remove())
    },

    once: async (name, work, options = {}) => {
      checkOptions('once', options, [...commonOptions, 'keepMs'])
      const common = definitionOf('once', name, work, options)
      const run = (resolve: () => void, reject: (error: Error) => void): void => {
        const closed: JobDefinition['closed'] = (record, cause) => {
          if (record?.state === 'completed') resolve()
          else if (record?.state !== 'failed')
            reject(new LifecycleError(`this node stopped before the job ${show(name)} ended`))
          else reject(new JobError(`the job ${show(name)} failed on ${record.node}: ${record.error}`, { cause }))
        }
        register({ ...common, timetable: undefined, keepMs: options.keepMs ?? Infinity, closed })
      }
      const pending = pendingOnce.get(name) ?? new Promise<void>(run).finally(() => pendingOnce.delete(name))
      pendingOnce.set(name, pending)
      return pending
    },
  }
}

const nodesWithJobs = new WeakSet<object>()
const maxNameBytes = 200

const definitionOf = (kind: string, name: string, work: JobWork, { role, lock, maxAttempts = 5 }: JobOptions) => {
  if (typeof name !== 'string' || name === '' || Buffer.byteLength(name) > maxNameBytes) {
    throw new ConfigError(`the name of a job must be a string of 1 to ${maxNameBytes} bytes, not ${show(name)}`)
  }
  if (typeof work !== 'function') throw new ConfigError(`the work of a job must be a function, not ${show(work)}`)
  return { name, key: `${kind}:${name}`, work, role, lock, maxAttempts }
}

type OptionName = keyof (JobsOptions & ScheduleOptions & OnceOptions)
type Rule = readonly [expected: string, isValid: (value: unknown) => boolean]

const text: Rule = ['a non-empty string', (value) => typeof value === 'string' && value !== '']
const atLeast = (min: number): Rule => [
  `a number of at least ${min}`,
  (value) => typeof value === 'number' && value >= min,
]
const commonOptions = ['role', 'lock', 'maxAttempts'] as const

const rules: Record<OptionName, Rule> = {
  file: text,
  role: text,
  timezone: text,
  lock: ['a function', (value) => typeof value === 'function'],
  maxAttempts: atLeast(1),
  catchUpMs: atLeast(0),
  keepMs: atLeast(1000),
}

const checkOptions = (
  method: string,
  options: Partial<Record<OptionName, unknown>>,
  known: readonly OptionName[],
): void => {
  checkOptionNames(method, options, known)
  for (const name of known) {
    const value = options[name]
    const [expected, isValid] = rules[name]
    if (value !== undefined && !isValid(value))
      throw new ConfigError(`option "${name}" must be ${expected}, not ${show(value)}`)
  }
}
