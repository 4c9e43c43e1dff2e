import { LazyDeletionHeap } from '../../lib/heap.js'
import type { PeerName } from '../messages/message.js'
import type { Entry } from './entry.js'
import type { VersionedMap } from './versioned-map.js'

/** An entry that will expire, and the map that contains it. */
export interface Deadline {
  readonly owner: PeerName
  readonly map: VersionedMap
  readonly entry: Entry
}

/** The entries that will expire, soonest first. An entry that is overwritten before is obsolete. */
export class Deadlines {
  readonly #heap = new LazyDeletionHeap<Deadline>((a, b) => a.entry.deadlineMs < b.entry.deadlineMs, isCurrent)

  watch(owner: PeerName, map: VersionedMap, entry: Entry): void {
    if (entry.deadlineMs !== Infinity) this.#heap.push({ owner, map, entry })
  }

  /** When the next entry may expire; `Infinity` for never. */
  get earliestMs(): number {
    return this.#heap.peek()?.entry.deadlineMs ?? Infinity
  }

  /** Removes and returns the first entries that have expired. Obsolete ones count towards `maxCount`, too. */
  takeDue(nowMs: number, maxCount: number): Deadline[] {
    const due: Deadline[] = []
    while (due.length < maxCount && this.earliestMs <= nowMs) due.push(this.#heap.pop() as Deadline)
    return due.filter(isCurrent)
  }
}

const isCurrent = ({ map, entry }: Deadline): boolean => map.holds(entry)
