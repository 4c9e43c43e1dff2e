import { absent, applyDiff, encodeRecord, type EntityRecord, hasEffect, hasTimers } from '../../runtime/record.js'
import { lengthOfKeys } from '../../runtime/idempotency.js'
import { applyUpdate, isPatch, isWorthPatching, type StateUpdate, updateBetween } from '../../runtime/patches.js'
import type { Process } from '../../cluster/replica-set.js'
import type { IdsPage } from '../../cluster/rpcs.js'
import type { Branch, DeduplicationRecord, EntityRow, Page, ShardChange, Written } from '../shard-data.js'
import { isBucketId } from '../../runtime/outbox/dead-letter-bucket.js'
import { lengthOfEvents } from '../../runtime/outbox/events.js'

/** A point in the history of a shard. */
export interface Position {
  readonly branch: Branch
  readonly epoch: number
  readonly version: number
}

export const isAtOrAfter = (a: Position, b: Position): boolean =>
  a.branch === b.branch && (a.epoch === b.epoch ? a.version >= b.version : a.epoch > b.epoch)

/**
 * An entity in memory, or the tombstone of a deleted one. Its position is that of its last change, and never repeats,
 * not even after an eviction. `changedMs` and `usedMs` are times of this node's scheduler.
 */
export interface Entity extends Position {
  readonly record: EntityRecord
  /** The stamp that the entity had before this branch first changed it. `undefined` if this branch created the entity. */
  readonly origin: string | undefined
  readonly changedMs: number
  readonly usedMs: number
}

/** Names one state of an entity among those of all branches. */
export const stampOf = ({ branch, epoch, version }: Entity): string => `${branch}/${epoch}/${version}`

/** A turn of the event loop may handle a page of each shard, so pages are small. */
const maxPageRows = 200
const maxPageLength = 128 * 1024
const maxIdsLength = 512 * 1024

/** One of the two replicas of a shard: its entities, and the last deduplication record of each caller. */
export class ShardReplica {
  /** The least recently used entity comes first. */
  readonly entities = new Map<string, Entity>()
  /** The entities that have a timer, an undelivered event or an idempotency key. A new owner reads only these. */
  readonly scheduled = new Map<string, EntityRecord>()
  /** The ids of the deleted entities that have no undelivered event, in the order of use. */
  readonly tombstones = new Set<string>()
  readonly deduplicationRecords = new Map<
    Process,
    { readonly deduplicationRecord: DeduplicationRecord; readonly usedMs: number }
  >()
  branch: Branch = 0
  epoch = 0
  /** Counts the changes in this epoch. */
  version = 0

  get isEmpty(): boolean {
    return this.entities.size === 0 && this.deduplicationRecords.size === 0
  }

  get hasEntities(): boolean {
    return this.entities.size > this.tombstones.size
  }

  recordOf(id: string): EntityRecord {
    return this.entities.get(id)?.record ?? absent
  }

  isAt(position: Position | undefined): boolean {
    return this.branch === position?.branch && this.epoch === position.epoch && this.version === position.version
  }

  /** Whether this replica has all committed changes up to a position. */
  includes(position: Position): boolean {
    return isAtOrAfter(this, position)
  }

  beginEpoch(epoch: number, branch: Branch): void {
    this.epoch = epoch
    this.branch = branch
    this.version = 0
  }

  /** The owner and the backup apply the same changes in the same order. */
  apply(
    { written = [], used = [], evicted = [], deduplicationRecord, expiredCallers = [] }: ShardChange,
    nowMs: number,
  ): void {
    this.version += 1
    for (const one of written) this.put(one.id, this.#after(one, nowMs))
    for (const id of used) {
      const entity = this.entities.get(id)
      if (entity !== undefined) this.put(id, { ...entity, usedMs: nowMs })
    }
    for (const id of evicted) this.#remove(id)
    if (deduplicationRecord !== undefined)
      this.deduplicationRecords.set(deduplicationRecord.caller, { deduplicationRecord, usedMs: nowMs })
    for (const caller of expiredCallers) this.deduplicationRecords.delete(caller)
  }

  /** Prepares a change for the backup, by replacing each large state with a patch of the current state. */
  asPatches(change: ShardChange): ShardChange<StateUpdate> {
    if (!change.written?.some(({ state }) => isWorthPatching(state))) return change
    const asPatch = (one: Written): Written<StateUpdate> => {
      const state = one.state === undefined ? undefined : updateBetween(this.recordOf(one.id).state, one.state)
      return state === one.state ? one : { ...one, state }
    }
    return { ...change, written: change.written.map(asPatch) }
  }

  /** The reverse of `asPatches`. Returns `undefined` if a patch does not fit this replica. */
  fromPatches(change: ShardChange<StateUpdate>): ShardChange | undefined {
    if (!change.written?.some(({ state }) => isPatch(state))) return change as ShardChange
    const written: Written[] = []
    for (const one of change.written) {
      const state = one.state === undefined ? undefined : applyUpdate(this.recordOf(one.id).state, one.state)
      if (state === undefined && one.state !== undefined) return undefined
      written.push(state === one.state ? (one as Written) : { ...one, state })
    }
    return { ...change, written }
  }

  /** The next page of ids. Each use reorders the map, so the ids are sorted if they need more than one page. */
  idsAfter(afterId: string): IdsPage {
    const ids: string[] = []
    let length = 0
    for (const [id, { record }] of this.entities) {
      if (record.state === null || id <= afterId || isBucketId(id)) continue
      ids.push(id)
      length += id.length
    }
    if (length <= maxIdsLength) return { ids, hasMore: false }
    ids.sort()
    while (length > maxIdsLength) length -= (ids.pop() as string).length
    return { ids, hasMore: true }
  }

  /** The replica must not change until the last page has been taken. */
  *pages(nowMs: number): Generator<Page, undefined> {
    let page = emptyPage()
    let length = 0
    const isFull = (): boolean =>
      page.entities.length + page.deduplicationRecords.length >= maxPageRows || length >= maxPageLength
    const takePage = (): Page => {
      const full = page
      page = emptyPage()
      length = 0
      return full
    }
    for (const { deduplicationRecord, usedMs } of this.deduplicationRecords.values()) {
      page.deduplicationRecords.push({ ...deduplicationRecord, usedAgoMs: Math.floor(nowMs - usedMs) })
      length += deduplicationRecord.results.length
      if (isFull()) yield takePage()
    }
    for (const [id, entity] of this.entities) {
      const { state, events, usedKeys } = entity.record
      page.entities.push(rowOf(id, entity, nowMs))
      length += id.length + (state?.length ?? 0) + lengthOfEvents(events) + lengthOfKeys(usedKeys)
      if (isFull()) yield takePage()
    }
    yield { ...page, isLast: true }
  }

  /** Stores an entity as the most recently used one. */
  put(id: string, entity: Entity): void {
    const { record } = entity
    this.#remove(id)
    this.entities.set(id, entity)
    if (record.events.length > 0 || hasTimers(record) || record.usedKeys.length > 0) this.scheduled.set(id, record)
    else if (record.state === null) this.tombstones.add(id)
  }

  #after(written: Written, nowMs: number): Entity {
    const before = this.entities.get(written.id)
    const record = applyDiff(before?.record ?? absent, written)
    // A merge may drop bookkeeping without a conflict, so such a change keeps the stamp.
    if (before !== undefined && !hasEffect(written)) return { ...before, record, usedMs: nowMs }
    const { branch, epoch, version } = this
    const isFirstInBranch = before !== undefined && before.branch !== branch
    const origin = isFirstInBranch ? stampOf(before) : before?.origin
    return { branch, epoch, version, origin, changedMs: nowMs, usedMs: nowMs, record }
  }

  #remove(id: string): void {
    this.entities.delete(id)
    this.scheduled.delete(id)
    this.tombstones.delete(id)
  }
}

const emptyPage = () => ({
  entities: [] as EntityRow[],
  deduplicationRecords: [] as Page['deduplicationRecords'][number][],
  isLast: false,
})

const rowOf = (id: string, entity: Entity, nowMs: number): EntityRow => {
  const { branch, epoch, version, origin } = entity
  const changedAgoMs = Math.floor(nowMs - entity.changedMs)
  const usedAgoMs = Math.floor(nowMs - entity.usedMs)
  return { id, ...encodeRecord(entity.record), branch, epoch, version, origin, changedAgoMs, usedAgoMs }
}
