/** Where a backend keeps dead letters: apart from their entities, whose records must stay small. */
import * as t from 'io-ts'
import type { Observable } from 'rxjs'
import { struct } from '../../cluster/rpcs.js'
import { NewEvent } from '../record-parts.js'

/** `DeadLetter` explains the fields. */
export const StoredLetter = struct(
  {
    id: t.string,
    event: NewEvent,
    reason: t.keyof({ refused: null, failed: null, quarantined: null }),
    error: struct({ name: t.string, message: t.string }, { code: t.union([t.string, t.number]), data: t.unknown }),
    attempts: t.number,
    atMs: t.number,
  },
  {
    /** A call of `retry` has leased the letter until this time, in Unix ms. */
    leasedUntilMs: t.number,
  },
)
export type StoredLetter = t.TypeOf<typeof StoredLetter>

/** Why an event is given up. */
export interface Abandonment extends Pick<StoredLetter, 'reason' | 'attempts'> {
  readonly thrown: unknown
}

export interface VersionedLetter {
  /** 0 for a key that the storage does not know. */
  readonly version: number
  readonly letter: StoredLetter | undefined
}

export interface LetterWrite extends VersionedLetter {
  readonly key: string
  readonly expectedVersion: number
}

export interface LetterPage {
  readonly letters: readonly StoredLetter[]
  /** `undefined` on the last page. */
  readonly nextCursor: string | undefined
}

/** Each method emits once within a timeout, or errors with an `EntityError`. */
export interface DeadLetterStorage {
  load$(key: string): Observable<VersionedLetter>
  /** A compare-and-set. It emits whether the write is committed. A write without a letter deletes. */
  save$(write: LetterWrite): Observable<boolean>
  /** The cursor of the first page is `''`. */
  page$(cursor: string): Observable<LetterPage>
}
