import { type Fate, SimulatedDatabase, type StoreCall } from '../../features/storage/simulated-database.js'
import type { History } from './history.js'

interface Outage {
  readonly fromMs: number
  readonly untilMs: number
  readonly fate: Fate
  /** The affected host, or `undefined` if the outage affects every process. */
  readonly host: string | undefined
}

/**
 * A history's simulated database. Calls can fail from when the planned fault starts until the applications stop acting.
 */
export class DatabaseFaults {
  /**
   * How unreliable the database is:
   * - `sound`: no call fails.
   * - `flaky`: individual calls fail, are slow or are resent. Every operation must still succeed.
   * - `failing`: calls can also hang or arrive after they've timed out. There's also one outage, in which the database
   *   is down for one or all processes, or loses its standby and then fails over.
   */
  readonly kind: 'sound' | 'flaky' | 'failing'
  readonly database: SimulatedDatabase
  #outage: Outage | undefined

  constructor(private readonly history: History) {
    const { cluster, dice, plan } = history
    this.kind = plan.fault.kind === 'none' ? 'sound' : dice.one(['sound', 'flaky', 'flaky', 'failing', 'failing'])
    this.database = new SimulatedDatabase(cluster.scheduler)
    this.database.fateOf = (call) => this.#fateOf(call)
    history.count(`histories with a ${this.kind} database`)
  }

  #fateOf({ host }: StoreCall): Fate | undefined {
    const { dice, fault, nowMs, quietMs } = this.history
    if (this.kind === 'sound' || fault === undefined || nowMs >= quietMs) return undefined
    if (this.kind === 'failing') {
      this.#outage ??= this.#planOutage()
      const outage = this.#outage
      if (nowMs >= outage.fromMs && nowMs < outage.untilMs && (outage.host ?? host) === host) return outage.fate
      if (dice.chance(0.02)) return dice.one<Fate>(['hangs', { requestMs: dice.between(5000, 20_000), replyMs: 1 }])
    }
    if (dice.chance(0.15)) return dice.one(['refused', 'reply lost', 'resent'] as const)
    return dice.chance(0.2) ? { requestMs: dice.between(1, 100), replyMs: dice.between(1, 100) } : undefined
  }

  #planOutage(): Outage {
    const { cluster, dice, nowMs, running } = this.history
    const lacksStandby = dice.chance(0.4)
    const fromMs = nowMs + dice.between(0, 5000)
    const untilMs = fromMs + dice.between(2000, lacksStandby ? 10_000 : 40_000)
    const fate = lacksStandby ? 'not durable' : dice.one(['refused', 'hangs', 'reply lost'] as const)
    const host = !lacksStandby && running.length > 0 && dice.chance(0.5) ? dice.one(running).host : undefined
    if (lacksStandby) cluster.scheduler.schedule(() => this.#failOver(), untilMs - nowMs)
    this.history.note(
      `FAULT: the calls of ${host ?? 'all processes'} to the database will be "${fate}" from ${fromMs} to ${untilMs} ms`,
    )
    return { fromMs, untilMs, fate, host }
  }

  #failOver(): void {
    const lost = this.database.failOver()
    this.history.note(`FAULT: the database fails over, and drops ${lost.length} visible writes`)
    this.history.count('failovers of the database')
  }
}
