import { type Observable, Subject } from 'rxjs'
import type { Report } from '../api/diagnostic.js'
import { paced, perform } from '../core/lib/operators.js'
import { RateLimiter } from '../core/lib/pacing.js'
import type { Diagnostic, Namespace, PeerName } from '../index.js'
import type { Format } from '../lib/format.js'
import { show, stackOf } from '../lib/show.js'
import { entitiesFormat } from './cluster/registration.js'
import type { Branch } from './cluster/rpcs.js'

type Kind = Diagnostic['kind']

const warningIntervalMs = 60_000
const lossIntervalMs = 1000
/** A report names this many ids, and counts the rest. */
const maxNamedIds = 100

/** The diagnostics of one type of entities. All shards tend to have the same problem, so one report covers many of them. */
export class Reports {
  readonly #warnings = new RateLimiter({ intervalMs: warningIntervalMs })
  /** The shards whose possible loss has not been reported yet, by its reason. */
  readonly #lostShards = new Map<string, Set<number>>()
  #conflicts = { ids: [] as string[], count: 0 }
  readonly #noted = new Subject<void>()
  /** For each shard, the branch that has last answered this process. */
  readonly #seenBranches = new Map<number, Branch>()

  constructor(
    private readonly type: string,
    private readonly node: Pick<Namespace, 'report' | 'scheduler'>,
  ) {}

  /** Reports a lasting condition, at most once a minute for each kind and cause. */
  warn(kind: Kind, detail: string, cause = ''): void {
    if (this.#warnings.tryAcquire(kind + cause, this.node.scheduler.now())) this.#report(kind, detail)
  }

  /**
   * Reports that a function of the application has failed, each function at most once a minute.
   *
   * @param culprit Names the function, such as `the command "join"`.
   */
  noteFailure(kind: 'entities-bug' | 'entities-event-failed', culprit: string, id: string, thrown: unknown): void {
    if (!this.#warnings.tryAcquire(culprit, this.node.scheduler.now())) return
    this.#report(
      kind,
      `${culprit} has failed for ${show(id)}: ${typeof thrown === 'string' ? thrown : stackOf(thrown)}`,
    )
  }

  /** Reports a row of a store that names this version of its format, and that this release cannot read. Returns the message. */
  noteUnreadableRow(format: Format, version: unknown): string {
    const subject = `a row of the entities ${show(this.type)}`
    const consequence = 'this node neither uses nor changes it'
    const diagnostic = format.diagnose({ subject, version, consequence, key: this.type })
    this.node.report(diagnostic)
    return diagnostic.message
  }

  /** Reports a result of `IncompatiblePeers`, each at most once a minute. */
  noteIncompatiblePeer(report: Report): void {
    if (this.#warnings.tryAcquire(report.message, this.node.scheduler.now())) this.node.report(report)
  }

  /** Reports a step that the release of a peer has added without a new version. That peer may repeat it without end. */
  noteUnknownRpc(peer: PeerName, kind: string): void {
    const subject = `the step ${show(kind)} of ${peer}`
    const consequence = `this process refuses it, and calls of the entities ${show(this.type)} may time out`
    const { version } = entitiesFormat
    this.node.report(entitiesFormat.diagnose({ subject, version, consequence, peer, key: this.type }))
  }

  /** Notes that a shard may have lost committed commands. Losses are collected for a moment, and never left out. */
  noteLoss(shard: number, reason: string): void {
    const shards = this.#lostShards.get(reason) ?? new Set()
    shards.add(shard)
    this.#lostShards.set(reason, shards)
    this.#noted.next()
  }

  /** Notes the entities that have lost the commands of one branch in a merge. */
  noteConflicts(ids: readonly string[]): void {
    this.#conflicts.count += ids.length
    this.#conflicts.ids.push(...ids.slice(0, maxNamedIds - this.#conflicts.ids.length))
    this.#noted.next()
  }

  /** Notes the branch of an answer. If all holders of a shard have ended, only their callers can see that its history has changed. */
  noteBranch(shard: number, branch: Branch): void {
    const seen = this.#seenBranches.get(shard)
    if (seen === branch) return
    this.#seenBranches.set(shard, branch)
    if (seen !== undefined)
      this.noteLoss(shard, 'their holders no longer continue the copy that has answered this node')
  }

  /** Reports the noted losses for as long as it has a subscriber. */
  work$(): Observable<never> {
    const hasWork = (): boolean => this.#lostShards.size > 0 || this.#conflicts.count > 0
    return this.#noted.pipe(
      paced({ delayMs: 0, pauseMs: () => lossIntervalMs, hasWork }, this.node.scheduler),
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
      this.#report(
        'entities-lost',
        `the shards ${list} may continue from an older or the initial state, because ${reason}`,
      )
    }
    if (count === 0) return
    const list =
      ids.map((id) => JSON.stringify(id)).join(', ') + (count > ids.length ? ` and ${count - ids.length} more` : '')
    this.#report('entities-conflict', `both sides of a long partition have changed ${list}; the later change stays`)
  }

  #report(kind: Kind, detail: string): void {
    this.node.report({ kind, key: this.type, message: `the entities ${show(this.type)}: ${detail}` })
  }
}
