import {
  catchError,
  defer,
  filter,
  map,
  type Observable,
  of,
  retry,
  subscribeOn,
  switchMap,
  takeUntil,
  tap,
  throwIfEmpty,
  timer,
} from 'rxjs'
import { reasonOf, show, stackOf } from '../../../lib/show.js'
import { remoteErrorOf } from '../../messages/for-features.js'
import { versionAfter } from '../../storage/for-features.js'
import { firstOrThrow, withBackoff } from '../../common/waits.js'
import {
  type DeadLetterRows,
  type LetterWrite,
  pageSize,
  type StoredLetter,
  subject,
  type VersionedLetter,
} from '../rows/dead-letter-rows.js'
import type { EntityError } from '../errors.js'
import { closed } from './failures.js'
import { toJsonString } from '../runtime/json-string.js'
import type { SystemCommand } from '../runtime/system-commands.js'
import type { EntityEvent } from '../types.js'
import type { DeadLetter, DeadLetters } from '../dead-letter-types.js'
import { errorOf } from '../runtime/commands.js'
import type { Abandonment, RuntimeContext } from '../runtime/context.js'
import type { WaitingEvent } from '../runtime/record.js'

const saveBackoff = { firstMs: 100, maxMs: 5000 }
const maxErrorLength = 1000
/** A key may come from an HTTP request, and a database would refuse some strings. */
const validKey = /^[\w-]{1,100}$/

/**
 * The dead letters of one entity type. An event is always written to its new place before it is
 * removed from the old one. So a crash may leave it in both the outbox and this queue, but never in neither.
 */
export class DeadLetterQueue implements DeadLetters {
  /** @param closed$ Emits when the entities of this node have closed, also to a late subscriber. */
  constructor(
    private readonly rows: DeadLetterRows,
    private readonly context: RuntimeContext,
    private readonly closed$: Observable<unknown>,
  ) {}

  /** Emits when the dead letter is committed and reported, or another runner turns out to have delivered the event. */
  add$(id: string, waiting: WaitingEvent, { reason, attempts, thrown }: Abandonment): Observable<unknown> {
    const { clock } = this.context
    const { key, kind, json, isTimerNotice, traceparent, originalSequence = waiting.sequence } = waiting
    const event = { key, kind, json, isTimerNotice, traceparent, originalSequence }
    const letter = { id, event, reason, attempts, error: storedErrorOf(thrown), atMs: Math.floor(clock().wallMs) }
    return this.#overwrite$(key, { letter }).pipe(
      tap((isWritten) => {
        if (isWritten) this.#report(letter, thrown)
      }),
    )
  }

  /** Removes the dead letter of an event whose handler has succeeded, and keeps a slower runner from adding one. */
  markDelivered$(key: string): Observable<unknown> {
    return this.#overwrite$(key, { letter: undefined, isDelivered: true })
  }

  /**
   * A store lists rows by their keys, so a first pass finds the order. It keeps no event, because each may have 1 MiB.
   *
   * @param sampleSize Ends the first pass when it has found at least this many letters.
   */
  async *list(sampleSize = Infinity): AsyncGenerator<DeadLetter> {
    const found: Pick<DeadLetter, 'key' | 'sequence'>[] = []
    let keys = await this.#resultOf(this.rows.keysAfter$(''))
    while (keys.length > 0 && found.length < sampleSize) {
      for (const { key, sequence } of await this.#lettersOf(keys)) found.push({ key, sequence })
      keys = await this.#resultOf(this.rows.keysAfter$(keys.at(-1) as string))
    }
    const ordered = found.sort(bySequence).map(({ key }) => key)
    for (let i = 0; i < ordered.length; i += pageSize) yield* await this.#lettersOf(ordered.slice(i, i + pageSize))
  }

  async find(key: string): Promise<DeadLetter | undefined> {
    const { letter } = await this.#load(key)
    return letter && deadLetterOf(letter)
  }

  async retry(key: string): Promise<boolean> {
    const { send$, clock, timeoutMs } = this.context
    const found = await this.#findUnleased(key)
    if (found === undefined) return false
    const { letter } = found
    // Without the lease, two concurrent calls would both deliver the event.
    const lease = this.#writeOf(key, found.version, { ...letter, leasedUntilMs: clock().wallMs + 3 * timeoutMs })
    if (!(await this.#save(lease))) return false
    try {
      await this.#resultOf(send$(letter.id, retryCommandOf(letter)), closedDuringWrite)
    } catch (error) {
      await this.#endLease(lease, letter)
      throw error
    }
    // If the event has already failed again, its new dead letter has another version, and stays.
    await this.#endLease(lease, undefined)
    return true
  }

  async discard(key: string): Promise<boolean> {
    const found = await this.#findUnleased(key)
    return found !== undefined && this.#save(this.#writeOf(key, found.version, undefined))
  }

  async #lettersOf(keys: readonly string[]): Promise<DeadLetter[]> {
    const letters = await this.#resultOf(this.rows.letters$(keys))
    return letters.map(deadLetterOf).sort(bySequence)
  }

  async #load(key: string): Promise<VersionedLetter> {
    const isValid = typeof key === 'string' && validKey.test(key)
    return isValid ? this.#resultOf(this.rows.load$(key)) : { version: 0, letter: undefined }
  }

  async #findUnleased(key: string): Promise<{ readonly version: number; readonly letter: StoredLetter } | undefined> {
    const { version, letter } = await this.#load(key)
    const isLeased = (letter?.leasedUntilMs ?? 0) > this.context.clock().wallMs
    return letter === undefined || isLeased ? undefined : { version, letter }
  }

  #writeOf(key: string, expectedVersion: number, letter: StoredLetter | undefined): LetterWrite {
    return { key, expectedVersion, version: versionAfter(expectedVersion, this.context), letter }
  }

  /** A database client that resends a write gets a conflict with itself, so a conflict is checked against the stored version. */
  #save(write: LetterWrite): Promise<boolean> {
    const isStored$ = defer(() => this.rows.load$(write.key)).pipe(
      map(({ version }) => version === write.version),
      catchError((error: unknown) => {
        throw outcomeUnknown(`a write cannot be confirmed (${reasonOf(error)})`)
      }),
    )
    const isSaved$ = this.rows.save$(write).pipe(switchMap((isSaved) => (isSaved ? of(true) : isStored$)))
    return this.#resultOf(isSaved$, closedDuringWrite)
  }

  /** The call has changed something by now, so it outlasts a short outage, and none of its errors is safe to retry. */
  #endLease({ key, version }: LetterWrite, letter: StoredLetter | undefined): Promise<unknown> {
    const { timeoutMs, scheduler } = this.context
    const saved$ = defer(() => this.rows.save$(this.#writeOf(key, version, letter))).pipe(
      retry(withBackoff(saveBackoff, this.context)),
      takeUntil(timer(timeoutMs, scheduler)),
      throwIfEmpty(() => outcomeUnknown('the store has failed during a retry')),
    )
    return this.#resultOf(saved$, closedDuringWrite)
  }

  /** Retries until the row is written, and emits `true`. It emits `false` for the row of a delivered event, which is final. */
  #overwrite$(key: string, contents: Omit<VersionedLetter, 'version'>): Observable<boolean> {
    const save$ = (version: number): Observable<boolean> =>
      this.rows.save$({ ...this.#writeOf(key, version, undefined), ...contents }).pipe(filter(Boolean), throwIfEmpty())
    return defer(() => this.rows.load$(key)).pipe(
      switchMap(({ version, isDelivered }) => (isDelivered === true ? of(false) : save$(version))),
      retry(withBackoff(saveBackoff, this.context)),
    )
  }

  /** Yields to the event loop first, because a store may answer synchronously. */
  #resultOf<T>(call$: Observable<T>, errorIfClosed = closedDuringRead): Promise<T> {
    return firstOrThrow(call$.pipe(subscribeOn(this.context.scheduler), takeUntil(this.closed$)), errorIfClosed)
  }

  /** Each quarantined event gets a report. Other dead letters may come by the thousand, so they share one for each kind. */
  #report({ id, event, reason }: StoredLetter, thrown: unknown): void {
    if (event.isTimerNotice === true) return // The turn that quarantined the timer has reported it.
    const isQuarantined = reason === 'quarantined'
    const cause = isQuarantined ? reasonOf(thrown) : stackOf(thrown)
    const detail = `the event ${show(event.kind)} of ${show(id)} is now the dead letter ${event.key} (${reason}); retry or discard it with "deadLetters": ${cause}`
    this.context.reports.warn('entities-dead-letter', detail, isQuarantined ? event.key : reason + event.kind)
  }
}

const outcomeUnknown = (reason: string): EntityError =>
  errorOf({ code: 'OUTCOME_UNKNOWN', cause: `${reason}; the call may have had its effect` }, subject, undefined)

const closedDuringRead = (): EntityError => errorOf(closed, subject, undefined)
const closedDuringWrite = (): EntityError => outcomeUnknown(closed.cause)

const bySequence = (a: Pick<DeadLetter, 'sequence'>, b: Pick<DeadLetter, 'sequence'>): number => a.sequence - b.sequence

const retryCommandOf = ({ event }: StoredLetter): SystemCommand =>
  event.isTimerNotice === true ? { kind: 'retry-timer', name: event.kind } : { kind: 'retry-event', event }

const deadLetterOf = ({ id, event: stored, reason, error, attempts, atMs }: StoredLetter): DeadLetter => {
  const { key, kind, json, originalSequence: sequence, isTimerNotice } = stored
  const event = isTimerNotice === true ? undefined : (JSON.parse(json) as EntityEvent)
  return { key, id, sequence, kind, event, reason, error, attempts, atMs }
}

/** User code may throw anything. The result is always short, valid JSON. */
const storedErrorOf = (thrown: unknown): StoredLetter['error'] => {
  let error: StoredLetter['error'] = { name: 'Error', message: reasonOf(thrown).slice(0, maxErrorLength) }
  try {
    const { name, message, code, data } = remoteErrorOf(thrown)
    error = { name: name.slice(0, maxErrorLength), message: message.slice(0, maxErrorLength) }
    for (const [field, value] of Object.entries({ code, data }))
      if (value !== undefined && toJsonString(value).length <= maxErrorLength) error = { ...error, [field]: value }
  } catch {
    // The remaining fields cannot be read or serialized.
  }
  return error
}
