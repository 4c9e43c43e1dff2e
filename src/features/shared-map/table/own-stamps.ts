import type { Namespace } from '../../../gossip/index.js'
import { type MapEntry, type WriteId, writerIdLimit } from './entries.js'
import type { EntryTable } from './entry-table.js'
import type { Mark } from './writer-marks.js'

/** How far ahead of the clock we'll push a stamp to keep it above our mark, in microseconds. */
const maxLeadUs = 1_000_000

/** Stamps our writes, and maintains our own mark. Publishing a mark promises that later writes have higher stamps. */
export class OwnStamps {
  /** The IDs that we've written under. The replica's ID is the first. */
  readonly #writerIds: Set<number>
  #writerId: number
  /** The highest stamp that we've issued under `#writerId`. */
  #highest = 0
  #published = 0

  constructor(
    replicaId: number,
    private readonly table: EntryTable,
    private readonly node: Pick<Namespace, 'clock' | 'random'>,
  ) {
    this.#writerId = replicaId
    this.#writerIds = new Set([replicaId])
  }

  isOwn({ writerId }: MapEntry): boolean {
    return this.#writerIds.has(writerId)
  }

  /** Returns the identity of a new write to this key. It must be in the table before the next call to `publish`. */
  next(key: string): WriteId {
    const nowUs = this.#nowUs()
    // The clock has gone back. Staying above our mark would let our writes beat later ones, so become a new writer.
    if (this.#mark() > nowUs + maxLeadUs) this.#changeWriterId()
    const stamp = Math.max(nowUs, this.#mark() + 1, (this.table.get(key)?.stamp ?? 0) + 1)
    this.#highest = Math.max(this.#highest, stamp)
    return { stamp, writerId: this.#writerId }
  }

  /**
   * Raises our mark in the table to cover our writes so far, and returns it. A write whose stamp is in the future isn't
   * covered until the clock gets there.
   */
  publish(): Mark | undefined {
    if (this.#highest === 0 || !this.table.policy.usesMarks) return undefined
    this.#published = Math.max(this.#published, Math.min(this.#highest, this.#nowUs() + 999))
    const mark: Mark = [this.#writerId, this.#published]
    this.table.marks.add([mark])
    return mark
  }

  /**
   * Switches to a new ID when the node starts. The old one can't have a complete mark, because clones of this process
   * may also have written under it. We therefore write our values again, so that the new ID's mark covers them.
   */
  writeAs(writerId: number): void {
    const { table } = this
    const isMarkable = (entry: MapEntry): boolean => entry.writerId === this.#writerId && entry.value !== undefined
    const values = table.policy.usesMarks && this.#highest > 0 ? [...table.entries()].filter(isMarkable) : []
    this.#switchTo(writerId)
    for (const entry of values) {
      const stamp = entry.stamp + 1
      this.#highest = Math.max(this.#highest, stamp)
      table.put({ ...entry, stamp, writerId })
    }
  }

  #switchTo(writerId: number): void {
    this.#writerId = writerId
    this.#writerIds.add(writerId)
    this.#highest = 0
    this.#published = 0
  }

  /** The table may have forgotten our mark, or have one from an earlier process that happened to draw the same ID. */
  #mark(): number {
    return Math.max(this.#published, this.table.marks.stampOf(this.#writerId))
  }

  #changeWriterId(): void {
    this.table.marks.add([[this.#writerId, this.#highest]])
    this.#switchTo(Math.floor(this.node.random() * writerIdLimit))
  }

  #nowUs(): number {
    return Math.floor(this.node.clock().wallMs) * 1000
  }
}
