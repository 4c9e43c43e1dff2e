import type { Json } from '../../lib/json.js'
import type { Entry } from './entry.js'

/** The numbers of one entry: its version in 8 bytes, and its encoded size in 4. */
const row = { version: 0, bytes: 8, length: 12 } as const

const growthFactor = 1.25
const minRows = 4
const noRows = new DataView(new ArrayBuffer(0))

/**
 * Entries by ascending version. An erased entry leaves a hole, so that the others keep their index.
 *
 * Most entries of a large map are values that never expire. The log stores those without an object, in 28 bytes instead of 80, and `at`
 * makes a new object each time. Other entries keep their object, because `Deadlines` or `TombstoneQueue` refers to it anyway.
 */
export class EntryLog {
  /** Two cells for each entry: its key and its value, or its object and `null`. A hole has `undefined` and `null`. */
  readonly #cells: (Json | Entry | undefined)[] = []
  #rows = noRows

  /** The number of entries and holes. */
  get length(): number {
    return this.#cells.length / 2
  }

  /** The entry at an index; `undefined` for a hole. */
  at(index: number): Entry | undefined {
    const key = this.#cells[2 * index] as string | Entry | undefined
    if (typeof key !== 'string') return key
    const value = this.#cells[2 * index + 1] as Json
    const bytes = this.#rows.getUint32(index * row.length + row.bytes, true)
    return { key, version: this.#versionAt(index), kind: 'set', value, deadlineMs: Infinity, bytes }
  }

  /** Whether the entry at an index is this one. */
  has(index: number, entry: Entry): boolean {
    const first = this.#cells[2 * index]
    return typeof first === 'string' ? this.#versionAt(index) === entry.version : first === entry
  }

  /** Appends an entry whose version is higher than all before. */
  push(entry: Entry): void {
    const index = this.length
    if (index * row.length === this.#rows.byteLength) this.#grow()
    this.#cells.push(undefined, null)
    this.set(index, entry)
  }

  /** Replaces an entry by another with the same version. */
  set(index: number, entry: Entry): void {
    const isLasting = entry.kind === 'set' && entry.deadlineMs === Infinity
    this.#cells[2 * index] = isLasting ? entry.key : entry
    this.#cells[2 * index + 1] = isLasting ? entry.value : null
    this.#rows.setFloat64(index * row.length + row.version, entry.version, true)
    this.#rows.setUint32(index * row.length + row.bytes, entry.bytes, true)
  }

  erase(index: number): void {
    this.#cells[2 * index] = undefined
    this.#cells[2 * index + 1] = null
  }

  /** A copy with the entries only. */
  withoutHoles(): EntryLog {
    const copy = new EntryLog()
    for (let index = 0; index < this.length; index++) {
      const entry = this.at(index)
      if (entry !== undefined) copy.push(entry)
    }
    return copy
  }

  /** The first index above `version`. */
  indexAfter(version: number): number {
    let low = 0
    let high = this.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.#versionAt(middle) <= version) low = middle + 1
      else high = middle
    }
    return low
  }

  #versionAt(index: number): number {
    return this.#rows.getFloat64(index * row.length + row.version, true)
  }

  #grow(): void {
    const larger = new Uint8Array(row.length * (Math.floor(this.length * growthFactor) + minRows))
    larger.set(new Uint8Array(this.#rows.buffer))
    this.#rows = new DataView(larger.buffer)
  }
}
