import { map, type Observable, take, tap, throwError, timeout } from 'rxjs'
import { fnv, mixed } from '../../core/lib/hash.js'
import type { Backend } from '../backend.js'
import { unavailable } from '../client/failures.js'
import type { EntitiesContext } from '../context.js'
import {
  bucketCount,
  bucketId,
  type BucketItem,
  type BucketReply,
  itemsOf,
} from '../runtime/outbox/dead-letter-bucket.js'
import type {
  DeadLetterStorage,
  LetterPage,
  LetterWrite,
  VersionedLetter,
} from '../runtime/outbox/dead-letter-storage.js'
import { errorOf } from '../runtime/commands.js'

/** Only the counter at the end of a key chooses its bucket. The prefix is random, and would make a simulation differ between runs. */
const indexOf = (key: string): number => mixed(fnv(key.slice(key.indexOf('-') + 1))) % bucketCount

/** The dead letters of the replicated backend. Each bucket is one page. */
export class DeadLetterBuckets implements DeadLetterStorage {
  constructor(
    private readonly backend: Pick<Backend, 'states$'>,
    private readonly context: EntitiesContext,
  ) {}

  load$(key: string): Observable<VersionedLetter> {
    return this.#read$(indexOf(key)).pipe(
      map((items) => items.find(({ letter }) => letter.event.key === key) ?? { version: 0, letter: undefined }),
    )
  }

  save$(write: LetterWrite): Observable<boolean> {
    const { send$, reports } = this.context
    const detail = 'old dead letters are dropped to make room for new ones; retry or discard them, or use a database'
    return send$(bucketId(indexOf(write.key)), { kind: 'write-dead-letter', write }).pipe(
      map((reply) => reply as BucketReply),
      tap(({ droppedCount }) => {
        if (droppedCount > 0) reports.warn('entities-lost', detail, 'dead letters')
      }),
      map(({ isSaved }) => isSaved),
    )
  }

  page$(cursor: string): Observable<LetterPage> {
    const index = Number(cursor)
    const nextCursor = index + 1 < bucketCount ? String(index + 1) : undefined
    return this.#read$(index).pipe(map((items) => ({ letters: items.map(({ letter }) => letter), nextCursor })))
  }

  #read$(index: number): Observable<readonly BucketItem[]> {
    const { timeoutMs, scheduler } = this.context
    const tooLate$ = throwError(() => errorOf(unavailable(this.context), 'a read of dead letters', undefined))
    return this.backend
      .states$(bucketId(index))
      .pipe(take(1), timeout({ first: timeoutMs, with: () => tooLate$, scheduler }), map(itemsOf))
  }
}
