import { type Observable, type SchedulerLike, Subject } from 'rxjs'
import { paced, perform } from '../../core/lib/operators.js'
import type { Reports } from '../reports.js'
import type { Branch } from './shard-data.js'

const intervalMs = 1000
/** A report names this many ids, and counts the rest. */
const maxNamedIds = 100

/** Reports that committed commands may be lost. Many shards fail over together, so the reports are batched. None is dropped. */
export class LossReports {
  /** The shards whose possible loss has not been reported yet, by its reason. */
  readonly #lostShards = new Map<string, Set<number>>()
  #conflicts = { ids: [] as string[], count: 0 }
  /** For each shard, the branch of the last response to this process. */
  readonly #seenBranches = new Map<number, Branch>()
  readonly #noted = new Subject<void>()

  constructor(
    private readonly reports: Pick<Reports, 'report'>,
    private readonly scheduler: SchedulerLike,
  ) {}

  noteLoss(shard: number, reason: string): void {
    const shards = this.#lostShards.get(reason) ?? new Set()
    shards.add(shard)
    this.#lostShards.set(reason, shards)
    this.#noted.next()
  }

  /** Notes an entity that has lost the commands of one branch in a merge. */
  noteConflict(id: string): void {
    this.#conflicts.count += 1
    if (this.#conflicts.ids.length < maxNamedIds) this.#conflicts.ids.push(id)
    this.#noted.next()
  }

  /** Notes the branch of a response. If all voters of a shard have ended, only its callers can see that its history has changed. */
  noteBranch(shard: number, branch: Branch): void {
    const seen = this.#seenBranches.get(shard)
    if (seen === branch) return
    this.#seenBranches.set(shard, branch)
    if (seen !== undefined) this.noteLoss(shard, 'the replicas that last answered this node were lost or merged')
  }

  /** Reports the noted losses for as long as it has a subscriber. */
  work$(): Observable<never> {
    const hasWork = (): boolean => this.#lostShards.size > 0 || this.#conflicts.count > 0
    return this.#noted.pipe(
      paced({ delayMs: 0, pauseMs: () => intervalMs, hasWork }, this.scheduler),
      perform(() => this.flush()),
    )
  }

  /** Reports the noted losses now. */
  flush(): void {
    const lostShards = [...this.#lostShards]
    const { ids, count } = this.#conflicts
    this.#lostShards.clear()
    this.#conflicts = { ids: [], count: 0 }
    for (const [reason, shards] of lostShards) {
      const list = [...shards].sort((a, b) => a - b).join(', ')
      const detail = `the shards ${list} may continue from an older or the initial state, because ${reason}`
      this.reports.report('entities-lost', detail)
    }
    if (count === 0) return
    const rest = count > ids.length ? ` and ${count - ids.length} more` : ''
    const list = ids.map((id) => JSON.stringify(id)).join(', ') + rest
    this.reports.report(
      'entities-conflict',
      `both sides of a long partition have changed ${list}; the side that kept a quorum wins, or else the later change`,
    )
  }
}
