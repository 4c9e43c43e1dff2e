import { finalize, type Observable, takeLast, tap } from 'rxjs'
import type { ValueCodec } from '../../gossip/for-features.js'
import { freezeDecoded, jsonEqual } from '../../lib/pure/json.js'
import type { Json, Namespace, PeerName } from '../../gossip/index.js'
import { reasonOf, show } from '../../lib/show.js'
import { slices$ } from '../common/slices.js'
import { presenceFormat, versionOfKey } from './keys.js'
import type { IndexedEntry, TopicIndex } from './topics.js'

export interface PresenceContext {
  readonly namespace: Namespace
  readonly topics: TopicIndex
  readonly codec: ValueCodec
}

interface SessionEntry extends IndexedEntry {
  readonly json: Json
  /** The latest process in whose state this node has found the entry. */
  member: MemberProcess
}

/** One process of a member. It has a further session after each recovery, and only the end of the latest one removes its entries. */
interface MemberProcess {
  readonly peer: PeerName
  latestSession: MemberSession
}

interface SessionStart {
  readonly isCurrent: boolean
  readonly previous?: MemberSession | undefined
  /** Whether the process of the previous session has recovered. */
  readonly hasRecovered?: boolean
}

/** Turns the keys of a live member into entries of the topics, from one of its membership events to the next. */
export class MemberSession {
  /** Whether the replicated state of the member is up to date. Only then are entries added. Updates and removals always apply. */
  isCurrent: boolean
  /** The entries by key. All sessions of a peer share them, so an entry in its grace period stays listed if a later session finds it. */
  readonly entries: Map<string, SessionEntry>
  readonly #process: MemberProcess
  #hasReportedInvalidEntry = false
  #hasReportedVersion = false

  constructor(
    private readonly context: PresenceContext,
    readonly peer: PeerName,
    { isCurrent, previous, hasRecovered = false }: SessionStart,
  ) {
    this.isCurrent = isCurrent
    this.entries = previous?.entries ?? new Map<string, SessionEntry>()
    this.#process = hasRecovered && previous !== undefined ? previous.#process : { peer, latestSession: this }
    this.#process.latestSession = this
  }

  /** Applies the new value of a key, or its deletion. An invalid entry is hidden. The caller must then call `topics.emit`. */
  write(key: string, json: Json | undefined): void {
    const before = this.entries.get(key)
    if (before === undefined && !this.isCurrent) return
    if (before !== undefined && this.isCurrent) before.member = this.#process
    if (json === undefined) return this.#remove(key)
    if (before !== undefined && jsonEqual(before.json, json)) return
    const version = versionOfKey(key)
    if (!Number.isNaN(version) && version !== presenceFormat.version) return this.#reportUnreadable(version)
    try {
      const meta = freezeDecoded(this.context.codec.decode(json), json)
      const entry = { key, meta, member: before?.member ?? this.#process, json }
      this.context.topics.put(entry)
      this.entries.set(key, entry)
    } catch (cause) {
      if (!this.#hasReportedInvalidEntry) this.#reportInvalid(key, cause)
      this.#remove(key)
    }
  }

  /** Removes the entries of the process, unless it has recovered or a later process has them, too. Emits at the end. */
  removeAll$(): Observable<unknown> {
    return inSlices$(this.context, this.entries.values(), ({ key, member }) => {
      if (member.latestSession === this) this.#remove(key)
    })
  }

  #remove(key: string): void {
    const entry = this.entries.get(key)
    if (entry === undefined) return
    this.entries.delete(key)
    this.context.topics.remove(entry)
  }

  #reportUnreadable(version: number): void {
    if (this.#hasReportedVersion) return
    this.#hasReportedVersion = true
    const { peer } = this
    const consequence = 'the lists of this node lack the entries of that peer'
    this.#report(presenceFormat.diagnose({ subject: `the presence of ${peer}`, version, consequence, peer }))
  }

  #reportInvalid(key: string, cause: unknown): void {
    this.#hasReportedInvalidEntry = true
    const message =
      `${this.peer} tracks the invalid presence entry ${show(key)} (${reasonOf(cause)}): this node hides all such entries; ` +
      'use compatible schemas on all nodes'
    this.#report({ kind: 'value-refused', message, peer: this.peer })
  }

  /** Reports in a later turn, because a subscriber of the diagnostic would otherwise see the topics in the middle of a change. */
  #report(diagnostic: Parameters<Namespace['report']>[0]): void {
    const { namespace } = this.context
    namespace.scheduler.schedule(() => namespace.report(diagnostic))
  }
}

/** Makes one change for each item, in slices. `list$` waits for the last one. Emits at the end. */
export const inSlices$ = <T>(
  { topics, namespace }: PresenceContext,
  items: Iterable<T>,
  change: (item: T) => unknown,
): Observable<unknown> => {
  const next = (slice: readonly T[]): void => {
    for (const item of slice) change(item)
    topics.emit()
  }
  return slices$(items, namespace.scheduler).pipe(
    tap({ subscribe: () => topics.pauseLists(), next }),
    takeLast(1),
    finalize(() => topics.resumeLists()),
  )
}
