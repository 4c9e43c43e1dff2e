import * as t from 'io-ts'
import { isCount, listOf } from '../../common/guards.js'
import type { MapEntry, WriteId } from './entries.js'

/** Says that a replica has seen each of a writer's writes up to this stamp, or a write that replaced it. */
export type Mark = readonly [writerId: number, stamp: number]

export const countCodec = t.refinement(t.number, isCount)
/** Marks as they're sent or saved. They're only true together with `exemptUntilMs` (see `WriterMarks`). */
export const markListCodec = t.type({
  marks: listOf<Mark>(t.readonly(t.tuple([countCodec, countCodec]))),
  exemptUntilMs: t.number,
})
export type MarkList = t.TypeOf<typeof markListCodec>

/** Bounds the memory used by marks. Beyond this number of writers, we forget the tenth that wrote longest ago. */
export const maxMarks = 10_000

/**
 * A high-water mark per writer (a version vector). It outlives the tombstones: if we've seen a write but have nothing as
 * new for its key, the value must have been deleted or have expired.
 *
 * A mark that's too high would destroy a write, so only add one once the table has everything that it covers.
 */
export class WriterMarks {
  /** Increases whenever a mark rises, so that we can send or save only the changes. */
  version = 0
  /**
   * No mark covers a value that expires by this time, in Unix ms. We, or a replica whose marks we've adopted, may have
   * purged such a value or skipped it in a comparison. It's normally an hour ago, but a clock that was ahead leaves it
   * in the future, where those values are still live.
   */
  exemptUntilMs = 0
  readonly #byWriter = new Map<number, { readonly stamp: number; readonly version: number }>()
  /** The highest mark that we've forgotten. We ignore any up to this one, or peers would keep sending them back. */
  #forgottenStamp = 0

  /** The approximate size of all marks as JSON. */
  get bytes(): number {
    return 30 * this.#byWriter.size
  }

  /** Returns a writer's mark, or -1 if we have none. */
  stampOf(writerId: number): number {
    return this.#byWriter.get(writerId)?.stamp ?? -1
  }

  covers({ writerId, stamp, expiresAt = Infinity }: Pick<MapEntry, 'expiresAt'> & WriteId): boolean {
    return stamp <= this.stampOf(writerId) && expiresAt > this.exemptUntilMs
  }

  exempt(untilMs: number): void {
    this.exemptUntilMs = Math.max(this.exemptUntilMs, untilMs)
  }

  adopt({ marks, exemptUntilMs }: MarkList): void {
    this.exempt(exemptUntilMs)
    this.add(marks)
  }

  add(marks: readonly Mark[]): void {
    for (const [writerId, stamp] of marks) {
      if (stamp <= Math.max(this.stampOf(writerId), this.#forgottenStamp)) continue
      this.version += 1
      this.#byWriter.set(writerId, { stamp, version: this.version })
    }
    if (this.#byWriter.size > maxMarks) this.#forgetOldest()
  }

  /** Returns the marks that have risen since the given `version`. */
  since(version: number): Mark[] {
    if (version >= this.version) return []
    return [...this.#byWriter].filter(([, mark]) => mark.version > version).map(([id, { stamp }]) => [id, stamp])
  }

  listSince(version: number): MarkList {
    return { marks: this.since(version), exemptUntilMs: this.exemptUntilMs }
  }

  #forgetOldest(): void {
    const newestFirst = this.since(0).sort(([, a], [, b]) => b - a)
    for (const [writerId, stamp] of newestFirst.slice(0.9 * maxMarks)) {
      this.#byWriter.delete(writerId)
      this.#forgottenStamp = Math.max(this.#forgottenStamp, stamp)
    }
  }
}
