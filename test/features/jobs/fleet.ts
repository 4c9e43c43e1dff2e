import type { Gossip } from 'grapevine-rx'
import { createJobs, type JobEvent, type JobRun, type Jobs, type ScheduleOptions } from 'grapevine-rx/jobs'
import type { Store } from 'grapevine-rx/storage'
import { type NodeOptions, type SimulatedClusterOptions, simulationEpochMs } from 'grapevine-rx/testing'
import { finalize, type Observable, timer } from 'rxjs'
import { SimulatedDeployment } from '../../support/simulated-deployment.js'

/** One call to a job's work function. Start and end times use the simulation's clock, not the node's. */
export interface Call {
  readonly job: string
  readonly node: string
  readonly attempt: number
  readonly scheduledMs: number
  readonly startMs: number
  endMs: number
}

export interface Member {
  readonly name: string
  readonly gossip: Gossip
  readonly jobs: Jobs
  /** Returns a work function that takes `durationMs` and logs each call in `calls`. */
  readonly work: (durationMs?: number) => (run: JobRun) => Observable<unknown>
}

/** Simulated processes that all run the same startup code. Records their jobs' calls and events. */
export class JobFleet extends SimulatedDeployment<Member, NodeOptions> {
  readonly calls: Call[] = []
  readonly events: (JobEvent & { readonly node: string })[] = []
  /** If set, provides the store for each process started afterwards. */
  storeFor: ((host: string) => Store) | undefined

  constructor(
    private readonly main: (member: Member) => unknown,
    options: SimulatedClusterOptions = {},
  ) {
    super(({ host, gossip }) => this.#createMember(host, gossip), {
      ...options,
      diagnosticKinds: /^(job-|store-|clock-skew|unknown-format)/,
    })
  }

  /** Each call's scheduled time, in seconds. */
  get seconds(): number[] {
    return this.calls.map(({ scheduledMs }) => scheduledMs / 1000)
  }

  /** Starts a node. By default, its only seed is the oldest running node. */
  override start(name: string, options?: NodeOptions): Member {
    return super.start(name, options, { seeds: this.cluster.names.slice(0, 1), ...options })
  }

  #createMember(name: string, gossip: Gossip): Member {
    const jobs = createJobs(gossip, { store: this.storeFor?.(name) })
    jobs.runs$.subscribe((event) => this.events.push({ ...event, node: name }))
    const member: Member = {
      name,
      gossip,
      jobs,
      work:
        (durationMs = 0) =>
        (run) =>
          this.#work$(name, run, durationMs),
    }
    this.main(member)
    return member
  }

  startThree(): this {
    for (const name of ['a', 'b', 'c']) this.start(name)
    return this
  }

  /** Advances time until a work function is next called, and returns that call. */
  untilNextCall(): Call {
    const count = this.calls.length
    this.cluster.runUntil(() => this.calls.length > count, 120_000, 10)
    const call = this.calls[count]
    if (call === undefined) throw new Error('the work was not called')
    return call
  }

  #work$(node: string, { name: job, attempt, scheduledAt }: JobRun, durationMs: number): Observable<unknown> {
    const scheduledMs = scheduledAt.getTime() - simulationEpochMs
    const call: Call = { job, node, attempt, scheduledMs, startMs: this.nowMs, endMs: Infinity }
    this.calls.push(call)
    return timer(durationMs, this.cluster.time(node)).pipe(
      finalize(() => {
        call.endMs = this.nowMs
      }),
    )
  }
}

/** Starts three nodes that all schedule the same job. */
export const scheduling = (expression: string, durationMs: number, options?: ScheduleOptions): JobFleet =>
  new JobFleet(({ jobs, work }) => jobs.schedule('report', expression, work(durationMs), options)).startThree()

export const range = (first: number, last: number): number[] =>
  Array.from({ length: last - first + 1 }, (_, i) => first + i)

export const kindsOf = (list: readonly { readonly kind: string }[]): string[] => list.map(({ kind }) => kind)

/** Returns the calls that started before the previous call had ended. Pass the calls for a single job. */
export const overlapping = (calls: readonly Call[]): Call[] =>
  calls.filter((call, i) => call.startMs < (calls[i - 1]?.endMs ?? 0))
