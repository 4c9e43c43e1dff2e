import { concat, defer, endWith, type Observable, repeat, takeWhile } from 'rxjs'
import { perform } from '../../../core/lib/operators.js'
import { decodeRecord } from '../../runtime/record.js'
import type { ReplicatedContext } from '../context.js'
import type { EntityRow, Page } from '../shard-data.js'
import { type Entity, isAtOrAfter, type Position, ShardReplica, stampOf } from './shard-replica.js'

/** A replica on another process. */
export interface PageSource {
  readonly rank: number
  /** Emits one page. The first has the index 0. */
  readonly page$: (index: number) => Observable<Page>
}

/**
 * Builds a replica from the pages of one source, or merges those of several branches.
 *
 * If two branches have an entity, the state that descends from the other one stays. Anything else is a conflict: the
 * branch with the higher rank wins it, and among equal ranks the later change.
 */
export class ReplicaBuilder {
  readonly #replica = new ShardReplica()
  /** In a merge, the highest rank among the sources of each entity. */
  readonly #ranks = new Map<string, number>()

  /**
   * @param position The position of the new replica.
   * @param sources The highest rank comes first.
   */
  constructor(
    position: Position,
    private readonly sources: readonly PageSource[],
    private readonly context: ReplicatedContext,
  ) {
    this.#replica.beginEpoch(position.epoch, position.branch)
    this.#replica.version = position.version
  }

  /** Reads the sources one after the other, and emits the replica. Errors if a read fails. Subscribe once. */
  build$(): Observable<ShardReplica> {
    return concat(...this.sources.map((source) => this.#read$(source))).pipe(endWith(this.#replica))
  }

  #read$({ rank, page$ }: PageSource): Observable<never> {
    let index = 0
    return defer(() => page$(index)).pipe(
      repeat(),
      takeWhile(({ isLast }) => !isLast, true),
      perform((page) => {
        index += 1
        this.#addPage(page, rank)
      }),
    )
  }

  #addPage(page: Page, rank: number): void {
    const { deduplicationRecords } = this.#replica
    const nowMs = this.context.scheduler.now()
    for (const { usedAgoMs, ...deduplicationRecord } of page.deduplicationRecords) {
      const { caller, number } = deduplicationRecord
      const heldNumber = deduplicationRecords.get(caller)?.deduplicationRecord.number ?? 0
      if (number > heldNumber) deduplicationRecords.set(caller, { deduplicationRecord, usedMs: nowMs - usedAgoMs })
    }
    for (const row of page.entities) this.#addEntity(row.id, entityOf(row, nowMs), rank)
  }

  #addEntity(id: string, arrived: Entity, rank: number): void {
    const held = this.#replica.entities.get(id)
    if (held === undefined && this.sources.length > 1) this.#ranks.set(id, rank)
    if (held === undefined || this.#descendsFrom(arrived, held)) return this.#replica.put(id, arrived)
    if (this.#descendsFrom(held, arrived)) return
    this.context.losses.noteConflict(id)
    const arrivedWins = rank === this.#ranks.get(id) && arrived.changedMs > held.changedMs
    this.#replica.put(id, arrivedWins ? this.#resolve(arrived, held) : this.#resolve(held, arrived))
  }

  /** Whether `one` is the same state as `other`, or follows from it. */
  #descendsFrom(one: Entity, other: Entity): boolean {
    // A later epoch lacks the changes that an isolated owner has answered without its backup. `mergeStates` keeps them.
    const mayLackChanges = this.context.mergeStates !== undefined && one.epoch !== other.epoch
    return one.origin === stampOf(other) || (isAtOrAfter(one, other) && !mayLackChanges)
  }

  #resolve(winner: Entity, loser: Entity): Entity {
    const { mergeStates } = this.context
    if (mergeStates === undefined || winner.record.state === null || loser.record.state === null) return winner
    // A merged state needs a new stamp, or another replica of the winner would replace it in a later merge.
    const { branch, epoch, version } = this.#replica
    const usedMs = Math.max(winner.usedMs, loser.usedMs)
    const record = { ...winner.record, state: mergeStates(winner.record.state, loser.record.state) }
    return { ...winner, record, branch, epoch, version, origin: stampOf(winner), usedMs }
  }
}

const entityOf = (row: EntityRow, nowMs: number): Entity => {
  const { branch, epoch, version, origin } = row
  const changedMs = nowMs - row.changedAgoMs
  const usedMs = nowMs - row.usedAgoMs
  return { branch, epoch, version, origin, changedMs, usedMs, record: decodeRecord(row) }
}
