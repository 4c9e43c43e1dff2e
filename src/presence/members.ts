import { concat, filter, finalize, interval, map, type Observable, of, take, tap } from 'rxjs'
import type { ValueCodec } from '../api/options/value-codec.js'
import { jsonEqual } from '../core/lib/json.js'
import type { Json, Namespace, PeerName } from '../index.js'
import { reasonOf, show } from '../lib/show.js'
import type { Topics } from './topics.js'
import type { PresenceEntry } from './types.js'

/**
 * The key of an entry in the namespace. Its value is the metadata.
 *
 * Topic and id may contain any character, so the length of the topic separates them. The serial number has a fixed width, so that
 * the entries of one node sort by age, and so that the limit for topic and id is constant.
 *
 * @example keyOf(71, 'room:1', 'ada') // '00000001z6:room:1ada'
 */
export const keyOf = (serial: number, topic: string, id: string): string =>
  `${serial.toString(36).padStart(9, '0')}${topic.length}:${topic}${id}`

const parseKey = (key: string): { readonly topic: string; readonly id: string } => {
  const [head, topicLength] = /^[\da-z]{9}(0|[1-9]\d*):/.exec(key) ?? []
  const topicEnd = (head?.length ?? 0) + Number(topicLength)
  if (head === undefined || topicEnd > key.length) throw new Error('its key is malformed')
  return { topic: key.slice(head.length, topicEnd), id: key.slice(topicEnd) }
}

/** How many entries change in one turn of the event loop. That takes a few milliseconds. */
const sliceSize = 1000

/** The time from one membership event of a live member to the next. */
interface Session<M> {
  readonly peer: PeerName
  /** By key, with those of earlier sessions that are in their grace. `json` is the metadata before the schema decodes it. */
  readonly entries: Map<string, { readonly entry: PresenceEntry<M>; readonly json: Json; session: Session<M> }>
  /** Whether new entries may join. Listed ones change and leave at any time. */
  isCurrent: boolean
  hasReportedInvalidEntry: boolean
}

/** Turns the keys of this node and of its peers into the entries of the topics. */
export class Members<M> {
  /** The latest session of each member. */
  readonly #sessions = new Map<PeerName, Session<M>>()

  constructor(
    private readonly topics: Topics<M>,
    private readonly codec: ValueCodec,
    private readonly keys: Pick<Namespace, 'value' | 'report' | 'scheduler'>,
  ) {}

  begin(peer: PeerName): Session<M> {
    const entries = this.#sessions.get(peer)?.entries ?? (new Map() as Session<M>['entries'])
    const session = { peer, entries, isCurrent: false, hasReportedInvalidEntry: false }
    this.#sessions.set(peer, session)
    return session
  }

  /** Lists these keys of a peer. Emits at the end. */
  read$(session: Session<M>, keys: Iterator<string>): Observable<unknown> {
    return this.inSlices$(keys, (key) => this.#write(session, key, this.keys.value(session.peer, key)))
  }

  /** Removes the entries that no later session has found again. Emits at the end. */
  end$(session: Session<M>): Observable<unknown> {
    const { peer, entries } = session
    return this.inSlices$(entries.entries(), ([key, listed]) => {
      if (listed.session === session) this.#write(session, key, undefined)
    }).pipe(tap(() => this.#sessions.get(peer) === session && this.#sessions.delete(peer)))
  }

  /** A key has a new value, or none. */
  update(peer: PeerName, key: string, json: Json | undefined): void {
    const session = this.#sessions.get(peer)
    if (session !== undefined) this.#write(session, key, json)
    this.topics.emit()
  }

  /** Makes one change for each item: the first slice at once, and each further one in its own turn. Emits at the end. */
  inSlices$<T>(items: Iterator<T>, change: (item: T) => void): Observable<unknown> {
    const changeSlice = (): boolean => {
      for (let count = 0; count < sliceSize; count++) {
        const item = items.next()
        if (item.done === true) return true
        change(item.value)
      }
      return false
    }
    return concat(of(0), interval(0, this.keys.scheduler)).pipe(
      map(changeSlice),
      tap({ subscribe: () => this.topics.holdLists(), next: () => this.topics.emit() }),
      filter((isDone) => isDone),
      take(1),
      finalize(() => this.topics.releaseLists()),
    )
  }

  #write(session: Session<M>, key: string, json: Json | undefined): void {
    const before = session.entries.get(key)
    if (before === undefined && !session.isCurrent) return
    if (before !== undefined && session.isCurrent) before.session = session
    if (json !== undefined) {
      if (before !== undefined && jsonEqual(before.json, json)) return
      const entry = this.#decode(session, key, json)
      if (entry !== undefined) {
        session.entries.set(key, { entry, json, session: before?.session ?? session })
        return this.topics.put(entry)
      }
    }
    session.entries.delete(key)
    if (before !== undefined) this.topics.remove(before.entry)
  }

  #decode(session: Session<M>, key: string, json: Json): PresenceEntry<M> | undefined {
    const { peer } = session
    try {
      const { topic, id } = parseKey(key)
      // The serial number alone would be ambiguous: a restarted peer uses it again while the old entries are in their grace.
      return { topic, id, ref: `${peer}/${key}`, peer, meta: this.codec.decode(json) as M }
    } catch (cause) {
      if (session.hasReportedInvalidEntry) return undefined
      session.hasReportedInvalidEntry = true
      const message =
        `${peer} tracks the invalid presence entry ${show(key)} (${reasonOf(cause)}): this node hides all such entries; ` +
        'use compatible schemas on all nodes'
      // Not at once: a subscriber of the diagnostic would see the topics in the middle of a change.
      this.keys.scheduler.schedule(() => this.keys.report({ kind: 'value-refused', message, peer }))
      return undefined
    }
  }
}
