import type { Diagnostic, Gossip, MembershipEvent } from 'grapevine-rx'
import { seededRandom, SimulatedCluster } from 'grapevine-rx/testing'
import { firstValueFrom, type Observable, timer } from 'rxjs'
import type { NodeTime } from '../../../src/tools/testing/node-time.js'
import { Dice } from '../fault-simulation/simulation/dice.js'
import type { FaultKind, Plan } from './plan.js'

/** A fixed encryption key, so that the same seed always produces the same history. */
const keys = [Buffer.from('a key for histories, no secret..').toString('base64')]

/** Adds the simulated time at which an event happened. */
export type Timed<T> = T & { readonly atMs: number }

/** A process in a history. Its timestamps are in simulated time, and are `Infinity` until the event happens. */
export interface Process {
  /** A unique id within the history: the host name, plus one `'` for each earlier process on that host. */
  readonly id: string
  /** The name to pass to the simulated cluster's and network's methods. */
  readonly host: string
  /** The node name that its peers see. A later process may reuse it. */
  readonly name: string
  /** The machine that it runs on, or `undefined` unless the plan sets `hasMachines`. */
  readonly machine: string | undefined
  readonly gossip: Gossip
  /** The scheduler for the application's timers. */
  readonly time: NodeTime
  /**
   * Emits when the process exits, and replays that to late subscribers. If the process is killed, this emits before the
   * library notices.
   */
  readonly ended$: Observable<void>
  readonly startMs: number
  /** When the application became ready. */
  readyMs: number
  /** When the process called `leave`. */
  leaveMs: number
  endMs: number
  wasKilled: boolean
  readonly diagnostics: Timed<Diagnostic>[]
  readonly membership: Timed<MembershipEvent>[]
}

/** The fault as it actually played out. */
export interface Fault {
  readonly kind: FaultKind
  /**
   * The affected processes. Depending on the fault, these may be both ends of a link, the smaller side of a partition,
   * or every process on a lost machine or slow core.
   */
  readonly victims: readonly Process[]
  readonly fromMs: number
  /** When the fault ends. For a slow core, this is the last time it was overloaded. */
  untilMs: number
}

export interface Violation {
  /** The guarantee that was violated, worded identically in every history. */
  readonly rule: string
  readonly detail: string
}

/** A simulated cluster, together with a record of everything that happens in it. */
export class History {
  readonly cluster: SimulatedCluster
  readonly dice: Dice
  /** All processes in start order, including those that have exited. */
  readonly processes: Process[] = []
  /** The injected fault. It's `undefined` until the fault starts, and stays so in a fault-free deploy. */
  fault: Fault | undefined
  /** The longest that any work has had to wait for a slow core. */
  longestCpuWaitMs = 0
  /** The longest such wait in each second. It has holes for the seconds in which the core was fast. */
  readonly cpuWaitsMs: number[] = []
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

  /** The processes that are still running. */
  get running(): Process[] {
    return this.processes.filter(({ endMs }) => endMs === Infinity)
  }

  async sleep(ms: number): Promise<void> {
    await firstValueFrom(timer(ms, this.cluster.scheduler))
  }

  /** Records that a guarantee was violated. */
  violate(rule: string, detail: string): void {
    this.violations.push({ rule, detail })
  }

  /** Increments a counter for the fuzz run's summary, which shows that the checks were actually exercised. */
  count(what: string, count = 1): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + count)
  }

  /** Adds a line to the failure report. */
  note(text: string): void {
    this.lines.push({ atMs: this.nowMs, text, isDetail: false })
  }

  /** Adds a line that is only printed with `--verbose`. */
  trace({ id }: Pick<Process, 'id'>, text: string): void {
    this.lines.push({ atMs: this.nowMs, text: `${id} ${text}`, isDetail: true })
  }
}
