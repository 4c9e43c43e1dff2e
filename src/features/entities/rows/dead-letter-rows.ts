import * as t from 'io-ts'
import { map, type Observable } from 'rxjs'
import { versionOf } from '../../../gossip/for-features.js'
import { parseJson } from '../../../lib/pure/json.js'
import { neverDue, type StoreClient, type StoreReply, type StoreRow } from '../../storage/for-features.js'
import type { EntitiesContext } from '../context.js'
import { struct } from '../cluster/rpcs.js'
import { NewEvent } from '../runtime/record.js'
import { rowFormat } from './row.js'
import { errorOf } from '../runtime/commands.js'

export const pageSize = 100
export const subject = 'a call for dead letters'

/** `DeadLetter` explains the fields. */
const StoredLetter = struct(
  {
    id: t.string,
    event: t.intersection([NewEvent, struct({ originalSequence: t.number })]),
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

export interface VersionedLetter {
  /** 0 for a key without a row. */
  readonly version: number
  readonly letter: StoredLetter | undefined
  /** Marks the tombstone of an event whose handler has succeeded. */
  readonly isDelivered?: boolean
}

export interface LetterWrite extends VersionedLetter {
  readonly key: string
  readonly expectedVersion: number
}

/** An event may contain characters that the `state` column refuses, so the letter is in `meta`. */
const Meta = t.type({ format: t.literal(rowFormat.version), letter: StoredLetter })
const DeliveredMeta = t.type({ isDelivered: t.literal(true) })

/** The row of an entity must stay small, so each dead letter has a row of its own. Its id is the key of the event. */
export class DeadLetterRows {
  readonly #type: string

  constructor(
    private readonly client: StoreClient,
    private readonly context: Pick<EntitiesContext, 'type' | 'reports'>,
  ) {
    this.#type = `grapevine-rx:dead-letters:${context.type}`
  }

  load$(key: string): Observable<VersionedLetter> {
    return this.#rows$([key]).pipe(
      map(([row]) => ({
        version: row?.version ?? 0,
        letter: row && this.#decode(row),
        isDelivered: row?.state === null && DeliveredMeta.is(parseJson(row.meta)),
      })),
    )
  }

  /** A compare-and-set. It emits whether the write is committed. A write without a letter deletes. */
  save$({ key, expectedVersion, version, letter, isDelivered }: LetterWrite): Observable<boolean> {
    const state = letter ? JSON.stringify({ id: letter.id, kind: letter.event.kind, reason: letter.reason }) : null
    const meta = JSON.stringify({ format: rowFormat.version, letter, isDelivered })
    return this.client
      .save$(this.#type, [{ id: key, expectedVersion, version, state, meta, ...neverDue }])
      .pipe(map((reply) => valueOf(reply).has(key)))
  }

  /** The next page of keys, in their order. It is empty after the last key. */
  keysAfter$(key: string): Observable<readonly string[]> {
    return this.client.list$(this.#type, key, pageSize).pipe(map((reply) => [...valueOf(reply)]))
  }

  letters$(keys: readonly string[]): Observable<readonly StoredLetter[]> {
    return this.#rows$(keys).pipe(map((rows) => rows.flatMap((row) => this.#decode(row) ?? [])))
  }

  #rows$(keys: readonly string[]): Observable<readonly StoreRow[]> {
    return this.client.load$(this.#type, keys).pipe(map((reply) => [...valueOf(reply).rows.values()]))
  }

  /** Returns `undefined` for a tombstone, and throws for a row that this release cannot read. */
  #decode({ state, meta }: StoreRow): StoredLetter | undefined {
    if (state === null) return undefined
    const json = parseJson(meta)
    if (Meta.is(json)) return json.letter
    const cause = this.context.reports.noteUnreadableRow(rowFormat, versionOf(json))
    throw errorOf({ code: 'STORE_FAILED', cause }, subject, undefined)
  }
}

const valueOf = <T>(reply: StoreReply<T>): T => {
  if (reply.kind === 'value') return reply.value
  throw errorOf({ code: reply.isInDoubt ? 'OUTCOME_UNKNOWN' : 'STORE_FAILED', cause: reply.reason }, subject, undefined)
}
