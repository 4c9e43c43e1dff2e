import type { Diagnostic, Gossip, MembershipEvent } from 'grapevine-rx'
import { seededRandom, SimulatedCluster } from 'grapevine-rx/testing'
import { firstValueFrom, type Observable, timer } from 'rxjs'
import type { NodeTime } from '../../../src/tools/testing/node-time.js'
import { Dice } from '../fault-simulation/simulation/dice.js'
import type { FaultKind, Plan } from './plan.js'

/** Fixed, so that a seed always gives the same history. */
const keys = [Buffer.from('a key for histories, no secret..').toString('base64')]

/** Something with the time of the simulation at which it happened. */
export type Timed<T> = T & { readonly atMs: number }

/** One process of a history. Its times are those of the simulation, and `Infinity` until the event has happened. */
export interface Process {
  /** Unique in the history: the host, with a prime for each earlier process on that host. */
  readonly id: string
  /** Its name for the methods of the cluster and of the network. */
  readonly host: string
  /** Its name for its peers. A later process may have the same one. */
  readonly name: string
  /** `undefined` unless the plan has machines. */
  readonly machine: string | undefined
  readonly gossip: Gossip
  /** The scheduler for the timers of its application. */
  readonly time: NodeTime
  /** Emits when it ends, also to a later subscriber. For a killed process that is before the library notices anything. */
  readonly ended$: Observable<void>
  readonly startMs: number
  /** When its application became ready. */
  readyMs: number
  /** When it called `leave`. */
  leaveMs: number
  endMs: number
  wasKilled: boolean
  readonly diagnostics: Timed<Diagnostic>[]
  readonly membership: Timed<MembershipEvent>[]
}

/** The fault as it has happened. */
export interface Fault {
  readonly kind: FaultKind
  /** The affected processes, the two ends of a link, the smaller side of a partition, or all on a lost machine or a slow core. */
  readonly victims: readonly Process[]
  readonly fromMs: number
  /** For a slow core, the last time at which it was overloaded. */
  untilMs: number
}

export interface Violation {
  /** The broken promise, in the same words for each history. */
  readonly rule: string
  readonly detail: string
}

/** A simulated cluster, and the record of what happens in it. */
export class History {
  readonly cluster: SimulatedCluster
  readonly dice: Dice
  /** All processes in the order of their starts, also those that have ended. */
  readonly processes: Process[] = []
  /** `undefined` until it begins, and in a calm deploy. */
  fault: Fault | undefined
  /** The longest time for which work has waited for a slow core. */
  longestCpuWaitMs = 0
  /** When the applications stopped acting. */
  quietMs = Infinity
  readonly violations: Violation[] = []
  readonly counts = new Map<string, number>()
  readonly lines: Timed<{ readonly text: string; readonly isDetail: boolean }>[] = []

  constructor(readonly plan: Plan) {
    const { seed, latencyMs, isEncrypted } = plan
    const link = { latencyMs, jitterMs: Math.ceil(latencyMs / 10) }
    this.cluster = new SimulatedCluster({ seed, link, options: isEncrypted ? { encryptionKeys: keys } : {} })
    this.dice = new Dice(seededRandom(-seed))
  }

  get nowMs(): number {
    return this.cluster.scheduler.now()
  }

  /** The processes that have not ended. */
  get running(): Process[] {
    return this.processes.filter(({ endMs }) => endMs === Infinity)
  }

  async sleep(ms: number): Promise<void> {
    await firstValueFrom(timer(ms, this.cluster.scheduler))
  }

  /** Reports a broken promise. */
  violate(rule: string, detail: string): void {
    this.violations.push({ rule, detail })
  }

  /** Counts something for the summary of a fuzz run, which thereby shows that the checks had something to check. */
  count(what: string, count = 1): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + count)
  }

  /** Adds a line to the report of a failure. */
  note(text: string): void {
    this.lines.push({ atMs: this.nowMs, text, isDetail: false })
  }

  /** Adds a line that only `--verbose` prints. */
  trace({ id }: Pick<Process, 'id'>, text: string): void {
    this.lines.push({ atMs: this.nowMs, text: `${id} ${text}`, isDetail: true })
  }
}
