import { finalize, type Observable, takeLast, tap } from 'rxjs'
import type { ValueCodec } from '../api/schema.js'
import { jsonEqual } from '../core/lib/json.js'
import type { Json, Namespace, PeerName } from '../index.js'
import { reasonOf, show } from '../lib/show.js'
import { slices$ } from '../lib/slices.js'
import type { Listed, Topics } from './topics.js'

/** The time from one membership event of a live member to the next. */
interface Session<M> {
  readonly peer: PeerName
  /** By key, with those of earlier sessions that are in their grace. */
  readonly entries: Map<string, Held<M>>
  /** Whether new entries may join. Listed ones change and leave at any time. */
  isCurrent: boolean
  hasReportedInvalidEntry: boolean
}

/** An entry, and the latest session that has found it. */
interface Held<M> extends Listed<M> {
  /** The metadata before the schema decodes it. */
  readonly json: Json
  member: Session<M>
}

/** Turns the keys of this node and of its peers into the entries of the topics. */
export class Members<M> {
  /** The latest session of each member. */
  readonly #sessions = new Map<PeerName, Session<M>>()

  constructor(
    private readonly topics: Topics<M>,
    private readonly codec: ValueCodec,
    private readonly keys: Pick<Namespace, 'value' | 'scan' | 'report' | 'scheduler'>,
  ) {}

  begin(peer: PeerName): Session<M> {
    const entries = this.#sessions.get(peer)?.entries ?? (new Map() as Session<M>['entries'])
    const session = { peer, entries, isCurrent: false, hasReportedInvalidEntry: false }
    this.#sessions.set(peer, session)
    return session
  }

  /** Lists the current entries of a peer. Emits at the end. */
  read$(session: Session<M>): Observable<unknown> {
    return this.inSlices$(this.keys.scan(session.peer), ([key, json]) => this.#write(session, key, json))
  }

  /** Removes the entries that no later session has found again. Emits at the end. */
  end$(session: Session<M>): Observable<unknown> {
    const { peer, entries } = session
    return this.inSlices$(entries.values(), ({ key, member }) => {
      if (member === session) this.#write(session, key, undefined)
    }).pipe(tap(() => this.#sessions.get(peer) === session && this.#sessions.delete(peer)))
  }

  /** A key has a new value, or none. */
  update(peer: PeerName, key: string, json: Json | undefined): void {
    const session = this.#sessions.get(peer)
    if (session !== undefined) this.#write(session, key, json)
    this.topics.emit()
  }

  /** A key of a peer has changed. This reads its current value, because `read$` may have seen the result of later changes already. */
  refresh(peer: PeerName, key: string): void {
    const session = this.#sessions.get(peer)
    if (session === undefined || !(session.isCurrent || session.entries.has(key))) return
    this.update(peer, key, this.keys.value(peer, key))
  }

  /** Makes one change for each item, in slices. `list$` waits for the last one. Emits at the end. */
  inSlices$<T>(items: Iterable<T>, change: (item: T) => void): Observable<unknown> {
    const next = (slice: readonly T[]): void => {
      for (const item of slice) change(item)
      this.topics.emit()
    }
    return slices$(items, this.keys.scheduler).pipe(
      tap({ subscribe: () => this.topics.holdLists(), next }),
      takeLast(1),
      finalize(() => this.topics.releaseLists()),
    )
  }

  #write(session: Session<M>, key: string, json: Json | undefined): void {
    const before = session.entries.get(key)
    if (before === undefined && !session.isCurrent) return
    if (before !== undefined && session.isCurrent) before.member = session
    if (json !== undefined) {
      if (before !== undefined && jsonEqual(before.json, json)) return
      try {
        const entry = { key, meta: this.codec.decode(json) as M, member: before?.member ?? session, json }
        this.topics.put(entry)
        return void session.entries.set(key, entry)
      } catch (cause) {
        this.#reportInvalid(session, key, cause)
      }
    }
    session.entries.delete(key)
    if (before !== undefined) this.topics.remove(before)
  }

  #reportInvalid(session: Session<M>, key: string, cause: unknown): void {
    const { peer } = session
    if (session.hasReportedInvalidEntry) return
    session.hasReportedInvalidEntry = true
    const message =
      `${peer} tracks the invalid presence entry ${show(key)} (${reasonOf(cause)}): this node hides all such entries; ` +
      'use compatible schemas on all nodes'
    // Not at once: a subscriber of the diagnostic would see the topics in the middle of a change.
    this.keys.scheduler.schedule(() => this.keys.report({ kind: 'value-refused', message, peer }))
  }
}
