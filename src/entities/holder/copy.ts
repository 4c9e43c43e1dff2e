import type { Branch, Change, EntityRow, Page, Receipt } from '../protocol/steps.js'
import type { Process } from '../protocol/teams.js'

/** An entity in memory. Its times are those of this node's scheduler. */
export interface Entity {
  /** The state, as JSON. */
  readonly text: string
  /** The branch, epoch and version of the copy at the last change. They never repeat, not even after an eviction. */
  readonly branch: Branch
  readonly epoch: number
  readonly version: number
  /** The stamp of the state that this branch has found and changed. `undefined` if it began from the initial state. */
  readonly origin: string | undefined
  readonly changedMs: number
  readonly usedMs: number
}

/** Names one state of an entity among those of all branches. */
const stampOf = ({ branch, epoch, version }: Entity): string => `${branch}/${epoch}/${version}`

/** Whether `one` is the same state as `other`, or follows from it. */
const continues = (one: Entity, other: Entity): boolean => {
  if (one.branch !== other.branch) return one.origin === stampOf(other)
  return one.epoch === other.epoch ? one.version >= other.version : one.epoch > other.epoch
}

/** A turn of the event loop may handle a page of each shard, so pages are small. */
const maxPageRows = 200
const maxPageLength = 128 * 1024

/** One of the two copies of a shard: its entities, and the last receipt of each caller. */
export class Copy {
  /** In the order of use, so the idle ones come first. */
  readonly entities = new Map<string, Entity>()
  readonly receipts = new Map<Process, { readonly receipt: Receipt; readonly usedMs: number }>()
  branch: Branch = 0
  epoch = 0
  /** Counts the changes in this epoch. */
  version = 0

  get isEmpty(): boolean {
    return this.entities.size === 0 && this.receipts.size === 0
  }

  beginEpoch(epoch: number, branch: Branch): void {
    this.epoch = epoch
    this.branch = branch
    this.version = 0
  }

  /** The owner and the backup apply the same changes in the same order. */
  apply({ written = [], used = [], evicted = [], receipt, forgotten = [] }: Change, nowMs: number): void {
    this.version += 1
    for (const { id, text } of written) this.#putLast(id, this.#changed(this.entities.get(id), text, nowMs))
    for (const id of used) {
      const entity = this.entities.get(id)
      if (entity !== undefined) this.#putLast(id, { ...entity, usedMs: nowMs })
    }
    for (const id of evicted) this.entities.delete(id)
    if (receipt !== undefined) this.receipts.set(receipt.caller, { receipt, usedMs: nowMs })
    for (const caller of forgotten) this.receipts.delete(caller)
  }

  /** The copy must not change until the last page has been taken. */
  *pages(nowMs: number): Generator<Page, undefined> {
    let page = emptyPage()
    let length = 0
    const isFull = (): boolean => page.entities.length + page.receipts.length >= maxPageRows || length >= maxPageLength
    const takePage = (): Page => {
      const full = page
      page = emptyPage()
      length = 0
      return full
    }
    for (const { receipt, usedMs } of this.receipts.values()) {
      page.receipts.push({ ...receipt, usedAgoMs: Math.floor(nowMs - usedMs) })
      length += receipt.results.length
      if (isFull()) yield takePage()
    }
    for (const [id, entity] of this.entities) {
      page.entities.push(rowOf(id, entity, nowMs))
      length += id.length + entity.text.length
      if (isFull()) yield takePage()
    }
    yield { ...page, isLast: true }
  }

  /**
   * Adds a page of another copy. Pages of several branches may have the same entity. Then the state that continues the other one stays,
   * or else the one that was changed later, so a side of a partition that was idle undoes nothing.
   *
   * @returns The ids of the entities that have lost commands in this way.
   */
  merge({ entities, receipts }: Page, nowMs: number): string[] {
    for (const { usedAgoMs, ...receipt } of receipts) {
      const heldNumber = this.receipts.get(receipt.caller)?.receipt.number ?? 0
      if (receipt.number > heldNumber) this.receipts.set(receipt.caller, { receipt, usedMs: nowMs - usedAgoMs })
    }
    const conflicts: string[] = []
    for (const row of entities) {
      const arrived = entityOf(row, nowMs)
      const held = this.entities.get(row.id)
      if (held === undefined || continues(arrived, held)) this.#putLast(row.id, arrived)
      else if (!continues(held, arrived)) {
        conflicts.push(row.id)
        if (arrived.changedMs > held.changedMs) this.#putLast(row.id, arrived)
      }
    }
    return conflicts
  }

  #changed(before: Entity | undefined, text: string, nowMs: number): Entity {
    const { branch, epoch, version } = this
    const isFirstInBranch = before !== undefined && before.branch !== branch
    const origin = isFirstInBranch ? stampOf(before) : before?.origin
    return { text, branch, epoch, version, origin, changedMs: nowMs, usedMs: nowMs }
  }

  #putLast(id: string, entity: Entity): void {
    this.entities.delete(id)
    this.entities.set(id, entity)
  }
}

const emptyPage = () => ({ entities: [] as EntityRow[], receipts: [] as Page['receipts'][number][], isLast: false })

const rowOf = (
  id: string,
  { text, branch, epoch, version, origin, changedMs, usedMs }: Entity,
  nowMs: number,
): EntityRow => {
  const changedAgoMs = Math.floor(nowMs - changedMs)
  const usedAgoMs = Math.floor(nowMs - usedMs)
  return { id, text, branch, epoch, version, origin, changedAgoMs, usedAgoMs }
}

const entityOf = (
  { text, branch, epoch, version, origin, changedAgoMs, usedAgoMs }: EntityRow,
  nowMs: number,
): Entity => {
  const changedMs = nowMs - changedAgoMs
  const usedMs = nowMs - usedAgoMs
  return { text, branch, epoch, version, origin, changedMs, usedMs }
}
