import { concatMap, defer, filter, map, merge, type Observable, of, Subject } from 'rxjs'
import { KeyedSubject } from '../core/lib/keyed-subject.js'
import { MapView, SortedMap } from '../lib/sorted-map.js'
import { inOrder } from '../lib/in-order.js'
import type { PresenceChange, PresenceEntry, PresenceList } from './types.js'

/** The entries of one topic, by id and then by ref. */
type Entries<M> = SortedMap<SortedMap<PresenceEntry<M>>>

/** Changes of one topic that happened together, and the entries after them. */
interface Batch<M> {
  readonly topic: string
  readonly sequence: number
  readonly entries: Entries<M>
  readonly changes: Iterable<PresenceChange<M>>
}

/** The index of all entries by topic, and its streams. `put` and `remove` change the index at once, and `emit` tells subscribers. */
export class Topics<M> {
  readonly #entries = new Map<string, Entries<M>>()
  /** The changes since the last `emit`, for the topics that have a subscriber. */
  readonly #pending = new Map<string, PresenceChange<M>[]>()
  readonly #batches = new Subject<readonly Batch<M>[]>()
  readonly #subscribers = new KeyedSubject<Batch<M>>()
  /** The number of the latest `emit`. */
  #sequence = 0

  constructor() {
    // eslint-disable-next-line rxjs-x/no-ignored-error -- the subject never errors
    this.#batches.pipe(inOrder()).subscribe({
      next: (batches) => batches.forEach((batch) => this.#subscribers.next(batch.topic, batch)),
      complete: () => this.#subscribers.complete(),
    })
  }

  list(topic: string): PresenceList<M> {
    return new List(this.#entriesOf(topic))
  }

  list$(topic: string): Observable<PresenceList<M>> {
    return this.#batches$(topic).pipe(map(({ entries }) => new List(entries)))
  }

  changes$(topic: string): Observable<PresenceChange<M>> {
    return this.#batches$(topic).pipe(concatMap(({ changes }) => changes))
  }

  /** Adds an entry, or replaces the one with the same ref. */
  put(entry: PresenceEntry<M>): void {
    const { topic, id, ref } = entry
    const entries = this.#entriesOf(topic)
    const ofId = entries.get(id) ?? SortedMap.empty()
    const before = ofId.get(ref)
    this.#entries.set(topic, entries.with(id, ofId.with(ref, entry)))
    this.#pendingOf(topic)?.push(
      before === undefined
        ? { kind: 'joined', ...entry, isFirst: ofId.size === 0 }
        : { kind: 'updated', ...entry, previous: before.meta },
    )
  }

  remove(entry: PresenceEntry<M>): void {
    const { topic, id, ref } = entry
    const entries = this.#entriesOf(topic)
    const others = entries.get(id)?.without(ref) ?? SortedMap.empty()
    const isLast = others.size === 0
    const rest = isLast ? entries.without(id) : entries.with(id, others)
    if (rest.size === 0) this.#entries.delete(topic)
    else this.#entries.set(topic, rest)
    this.#pendingOf(topic)?.push({ kind: 'left', ...entry, isLast })
  }

  emit(): void {
    if (this.#pending.size === 0) return
    const sequence = ++this.#sequence
    const batches = [...this.#pending].map(([topic, changes]) => ({
      topic,
      sequence,
      entries: this.#entriesOf(topic),
      changes,
    }))
    this.#pending.clear()
    this.#batches.next(batches)
  }

  complete(): void {
    this.#batches.complete()
  }

  /** The current entries as one batch of joins, then all later batches. */
  #batches$(topic: string): Observable<Batch<M>> {
    return defer(() => {
      const entries = this.#entriesOf(topic)
      const current = { topic, sequence: this.#sequence, entries, changes: joinsOf(entries) }
      // Earlier batches may still wait for their delivery. The current entries contain them already.
      const later$ = this.#subscribers.of$(topic).pipe(filter(({ sequence }) => sequence > current.sequence))
      return merge(later$, of(current)).pipe(inOrder())
    })
  }

  #entriesOf(topic: string): Entries<M> {
    return this.#entries.get(topic) ?? SortedMap.empty()
  }

  #pendingOf(topic: string): PresenceChange<M>[] | undefined {
    if (this.#subscribers.isObserved(topic) && !this.#pending.has(topic)) this.#pending.set(topic, [])
    return this.#pending.get(topic)
  }
}

function* joinsOf<M>(entries: Entries<M>): Generator<PresenceChange<M>> {
  for (const ofId of entries.values()) {
    let isFirst = true
    for (const entry of ofId.values()) {
      yield { kind: 'joined', ...entry, isFirst }
      isFirst = false
    }
  }
}

/** Builds the array of an id only when it is read. So a change is also cheap for an id with many entries, such as "anonymous". */
class List<M> extends MapView<readonly M[]> {
  readonly #entries: Entries<M>

  constructor(entries: Entries<M>) {
    super()
    this.#entries = entries
  }

  get size(): number {
    return this.#entries.size
  }

  override has(id: string): boolean {
    return this.#entries.has(id)
  }

  get(id: string): readonly M[] | undefined {
    const ofId = this.#entries.get(id)
    return ofId && metasOf(ofId)
  }

  *entries(): MapIterator<[string, readonly M[]]> {
    for (const [id, ofId] of this.#entries) yield [id, metasOf(ofId)]
  }
}

const metasOf = <M>(ofId: SortedMap<PresenceEntry<M>>): M[] => Array.from(ofId.values(), ({ meta }) => meta)
