import { concatMap, identity, mergeAll, type Observable, type SchedulerLike } from 'rxjs'
import { filterMap, mapToMany } from '../../lib/pure/operators.js'
import type { PeerName } from '../../gossip/index.js'
import { memoizeByIdentity } from '../../lib/memoize.js'
import { List, type PresenceList } from '../../lib/presence-list.js'
import { slices$ } from '../common/slices.js'
import { Timeline } from '../common/timeline.js'
import { SortedMap } from '../../lib/sorted-map.js'
import { parseKey } from './keys.js'
import type { PresenceChange, PresenceEntry } from './types.js'

/** An entry as a node keeps it. Each node has all entries of the cluster, so it stores nothing that follows from the key. */
export interface IndexedEntry {
  readonly key: string
  readonly meta: unknown
  readonly member: { readonly peer: PeerName }
}

/** The serial number alone would be ambiguous: a restarted peer uses it again while the old entries are in their grace. */
const refOf = ({ member, key }: IndexedEntry): string => `${member.peer}/${key}`

const entryOf = (indexed: IndexedEntry): PresenceEntry<unknown> => {
  const { topic, id } = parseKey(indexed.key)
  return { topic, id, ref: refOf(indexed), peer: indexed.member.peer, meta: indexed.meta }
}

type AnyPresenceChange = PresenceChange<unknown>

/** The entries of one id, by ref. Most ids have one entry, which needs no map. */
type EntriesOfId = IndexedEntry | SortedMap<IndexedEntry>

type TopicEntries = SortedMap<EntriesOfId>

/** Changes of one topic that happened together, and the entries after them. */
interface TopicBatch {
  readonly entries: TopicEntries
  readonly changes: readonly AnyPresenceChange[]
  /** Whether `list$` may show the entries. */
  readonly isComplete: boolean
}

/** The index of all entries by topic, and its streams. `put` and `remove` change the index at once, and `emit` tells subscribers. */
export class TopicIndex {
  readonly #entries = new Map<string, TopicEntries>()
  /** The changes that are not yet in a batch, for the topics that have a subscriber. */
  readonly #pending = new Map<string, AnyPresenceChange[]>()
  readonly #timeline = new Timeline<TopicBatch>()
  /** The topics whose `list$` has skipped a batch, and the number of `pauseLists` calls that are still in effect. */
  readonly #paused = { topics: new Set<string>(), reasons: 0 }

  constructor(private readonly scheduler: SchedulerLike) {}

  list(topic: string): PresenceList<unknown> {
    return listOf(this.#entriesOf(topic))
  }

  list$(topic: string): Observable<PresenceList<unknown>> {
    return this.#batches$(topic).pipe(
      filterMap(({ entries, isComplete }) => (isComplete ? listOf(entries) : undefined)),
    )
  }

  changes$(topic: string, skipCurrent: boolean): Observable<AnyPresenceChange> {
    if (skipCurrent) return this.#batches$(topic).pipe(mapToMany(({ changes }) => changes))
    return this.#batches$(topic).pipe(
      concatMap(({ entries, changes }, index) =>
        index > 0 ? changes : slices$(joinsOf(entries), this.scheduler).pipe(mergeAll()),
      ),
    )
  }

  /** Adds an entry, or replaces the one with the same ref. Throws if its key is malformed. */
  put(entry: IndexedEntry): void {
    const { topic, id } = parseKey(entry.key)
    const entries = this.#entriesOf(topic)
    const ofId = entries.get(id)
    const before = ofId && byRef(ofId).get(refOf(entry))
    const isOnly = ofId === undefined || ofId === before
    this.#entries.set(topic, entries.with(id, isOnly ? entry : byRef(ofId).with(refOf(entry), entry)))
    this.#markChanged(topic)?.push(
      before === undefined
        ? { kind: 'joined', ...entryOf(entry), isFirst: isOnly }
        : { kind: 'updated', ...entryOf(entry), previous: before.meta },
    )
  }

  /** The entry must be listed. */
  remove(entry: IndexedEntry): void {
    const { topic, id } = parseKey(entry.key)
    const entries = this.#entriesOf(topic)
    const ofId = entries.get(id)
    const others = ofId instanceof SortedMap ? ofId.without(refOf(entry)) : SortedMap.empty<IndexedEntry>()
    const isLast = others.size === 0
    const rest = isLast ? entries.without(id) : entries.with(id, others)
    if (rest.size === 0) this.#entries.delete(topic)
    else this.#entries.set(topic, rest)
    this.#markChanged(topic)?.push({ kind: 'left', ...entryOf(entry), isLast })
  }

  emit(): void {
    this.#recordPending()
    this.#timeline.deliver()
  }

  /** Keeps `list$` from emitting until `resumeLists`, because the lists are incomplete or in the middle of a large change. */
  pauseLists(): void {
    this.#paused.reasons += 1
  }

  resumeLists(): void {
    this.#paused.reasons -= 1
    if (this.#paused.reasons > 0) return
    // Each topic that has missed a batch gets one, even without changes.
    for (const topic of this.#paused.topics) this.#markChanged(topic)
    this.#paused.topics.clear()
    this.emit()
  }

  complete(): void {
    this.#timeline.complete()
  }

  /** The current entries as a batch without changes, then all later batches. */
  #batches$(topic: string): Observable<TopicBatch> {
    const current = (): TopicBatch => {
      // A validator may subscribe between two changes of a batch. The current entries contain the earlier ones already.
      this.#recordPending()
      return this.#batchOf(topic, [])
    }
    return this.#timeline.state$({ key: topic, current, after: identity })
  }

  #recordPending(): void {
    if (this.#pending.size === 0) return
    for (const [topic, changes] of this.#pending) this.#timeline.record(topic, this.#batchOf(topic, changes))
    this.#pending.clear()
  }

  /** Also notes a topic whose `list$` must skip this batch. */
  #batchOf(topic: string, changes: readonly AnyPresenceChange[]): TopicBatch {
    const isComplete = this.#paused.reasons === 0
    if (!isComplete) this.#paused.topics.add(topic)
    return { entries: this.#entriesOf(topic), changes, isComplete }
  }

  #entriesOf(topic: string): TopicEntries {
    return this.#entries.get(topic) ?? SortedMap.empty()
  }

  /** Includes the topic in the next `emit`, and returns its list of changes. A topic without a subscriber needs neither. */
  #markChanged(topic: string): AnyPresenceChange[] | undefined {
    if (this.#timeline.isObserved(topic) && !this.#pending.has(topic)) this.#pending.set(topic, [])
    return this.#pending.get(topic)
  }
}

const byRef = (ofId: EntriesOfId): SortedMap<IndexedEntry> =>
  ofId instanceof SortedMap ? ofId : SortedMap.empty<IndexedEntry>().with(refOf(ofId), ofId)

const entriesOf = (ofId: EntriesOfId): Iterable<IndexedEntry> => (ofId instanceof SortedMap ? ofId.values() : [ofId])

function* joinsOf(entries: TopicEntries): Generator<AnyPresenceChange> {
  for (const ofId of entries.values()) {
    let isFirst = true
    for (const entry of entriesOf(ofId)) {
      yield { kind: 'joined', ...entryOf(entry), isFirst }
      isFirst = false
    }
  }
}

const metasOf = (ofId: EntriesOfId): unknown[] =>
  ofId instanceof SortedMap ? metasOfSeveral(ofId).slice() : [ofId.meta]

/** After a deploy, each user has two entries, and the feed of each page reads them. */
const metasOfSeveral = memoizeByIdentity((entries: SortedMap<IndexedEntry>) =>
  Array.from(entries.values(), ({ meta }) => meta),
)

/** The feed of each page asks for the list before each message. */
const listOf = memoizeByIdentity((entries: TopicEntries) => Object.freeze(new List(entries, metasOf)))
