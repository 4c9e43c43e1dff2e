import * as t from 'io-ts'
import { map, type Observable, of, switchMap } from 'rxjs'
import { versionOf } from '../../lib/format.js'
import type { StoreClient, StoreReply } from '../../storage/store-client.js'
import { neverDue, type StoreRow } from '../../storage/store.js'
import type { EntitiesContext } from '../context.js'
import {
  type DeadLetterStorage,
  type LetterPage,
  type LetterWrite,
  StoredLetter,
  type VersionedLetter,
} from '../runtime/outbox/dead-letter-storage.js'
import { parsed, rowFormat } from './row.js'
import { errorOf } from '../runtime/commands.js'

const pageSize = 100
const subject = 'a call for dead letters'

/** An event may contain characters that the `state` column refuses, so the letter is in `meta`. */
const Meta = t.type({ format: t.literal(rowFormat.version), letter: StoredLetter })

/** The dead letters of the database backend: one row each, in a type of their own, with the event's key as the id. */
export class DeadLetterRows implements DeadLetterStorage {
  readonly #type: string

  constructor(
    private readonly client: StoreClient,
    private readonly context: Pick<EntitiesContext, 'type' | 'reports'>,
  ) {
    this.#type = `grapevine-rx:dead-letters:${context.type}`
  }

  load$(key: string): Observable<VersionedLetter> {
    return this.#rows$([key]).pipe(map(([row]) => ({ version: row?.version ?? 0, letter: row && this.#decode(row) })))
  }

  save$({ key, expectedVersion, version, letter }: LetterWrite): Observable<boolean> {
    const state = letter ? JSON.stringify({ id: letter.id, kind: letter.event.kind, reason: letter.reason }) : null
    const meta = JSON.stringify({ format: rowFormat.version, letter })
    return this.client
      .save$(this.#type, [{ id: key, expectedVersion, version, state, meta, ...neverDue }])
      .pipe(map((reply) => valueOf(reply).has(key)))
  }

  page$(cursor: string): Observable<LetterPage> {
    const pageOf$ = (keys: readonly string[]): Observable<LetterPage> => {
      const nextCursor = keys.length < pageSize ? undefined : keys.at(-1)
      return this.#rows$(keys).pipe(
        map((rows) => ({ letters: rows.flatMap((row) => this.#decode(row) ?? []), nextCursor })),
      )
    }
    return this.client.list$(this.#type, cursor, pageSize).pipe(switchMap((reply) => pageOf$([...valueOf(reply)])))
  }

  #rows$(keys: readonly string[]): Observable<readonly StoreRow[]> {
    if (keys.length === 0) return of([])
    return this.client.load$(this.#type, keys).pipe(map((reply) => [...valueOf(reply).rows.values()]))
  }

  /** Returns `undefined` for a tombstone, and throws for a row that this release cannot read. */
  #decode({ state, meta }: StoreRow): StoredLetter | undefined {
    if (state === null) return undefined
    const json = parsed(meta)
    if (Meta.is(json)) return json.letter
    const cause = this.context.reports.noteUnreadableRow(rowFormat, versionOf(json))
    throw errorOf({ code: 'STORE_FAILED', cause }, subject, undefined)
  }
}

const valueOf = <T>(reply: StoreReply<T>): T => {
  if (reply.kind === 'value') return reply.value
  throw errorOf({ code: reply.isInDoubt ? 'OUTCOME_UNKNOWN' : 'STORE_FAILED', cause: reply.reason }, subject, undefined)
}
