import { entriesPerTurn } from '../core/state/tuning.js'
import type { ClusterFeedMessage, MapChanges, ValueDetails } from './message.js'
import { estimatedBytesOf, serializable } from './serializable.js'

/** One subscriber's view of a member's values, a shared map or a presence list. */
export interface FeedMap {
  /** The message field that carries this map. */
  readonly list: 'values' | 'maps' | 'presence'
  readonly name: string
  /**
   * Whether we may still be missing keys, in which case the client must keep the keys it got from its previous server.
   */
  isIncomplete: boolean
  /** Lists keys lazily, since a map may be large. Can include keys that are hidden from the subscriber. */
  readonly keys: () => Iterable<string>
  readonly read: (key: string) => Reading
  /**
   * Whether `read` would return values that don't belong in the current message, because the member has restarted since
   * the message began. The next message resends the whole map.
   */
  readonly isReplaced?: () => boolean
}

/** The result of reading a key; empty if the key is hidden. Only member values have `details`. */
export interface Reading {
  readonly value?: unknown
  readonly details?: ValueDetails
  /** The time until a shared map's value expires, if the feed sends it. */
  readonly remainingMs?: number | undefined
}

/**
 * How a key's value was removed. For member values, we keep the details because the tombstone may be gone by the next
 * message. Removed shared map keys are marked `'absent'`, since reading them would return their defaults.
 */
export type KeyEnd = ValueDetails | 'absent'

export interface ChangedMap {
  readonly source: FeedMap
  /** Whether the client should drop keys that aren't in the message. */
  readonly isWhole: boolean
  /** The keys to send, limited to those that the subscriber may see. */
  readonly keys: Map<string, KeyEnd | undefined> | 'all'
}

export type MessageDraft = { -readonly [List in keyof ClusterFeedMessage]: ClusterFeedMessage[List] }

/**
 * Splits a message into parts of at most 1,000 keys. The first part carries the head and names every map; later parts
 * add keys. Hidden keys don't count toward the limit, so part sizes don't reveal how many there are. A turn spent
 * reading hidden keys may not produce a part.
 */
export class MessageParts {
  readonly kind: ClusterFeedMessage['kind']
  /** How many visible keys have been read so far from maps that are being sent in full. */
  snapshotKeyCount = 0
  isFinished = false
  #part: Part
  readonly #maps: readonly ChangedMap[]
  #mapIndex = 0
  #keys: Iterator<string, unknown> | undefined

  constructor(head: MessageDraft, maps: readonly ChangedMap[]) {
    this.kind = head.kind
    this.#maps = maps
    this.#part = new Part(head)
    for (const map of maps) this.#part.addMap(map, map.isWhole)
  }

  /** Reads one event loop turn's worth of keys. Returns the next part if it's complete. */
  read(): ClusterFeedMessage | undefined {
    for (let readCount = 0; readCount < this.#maxReadsPerTurn;) {
      const map = this.#maps[this.#mapIndex]
      if (map === undefined) {
        this.isFinished = true
        return this.#part.message
      }
      const key = this.#nextKeyOf(map)
      if (key === undefined) continue
      readCount += 1
      const fullPart = this.#addKey(map, key)
      if (fullPart !== undefined) return { ...fullPart.message, hasMore: true }
    }
    return undefined
  }

  /** Once the part is full, we read one key ahead to find out whether another part follows. */
  get #maxReadsPerTurn(): number {
    return this.#part.isFull ? entriesPerTurn + 1 : entriesPerTurn
  }

  /** Returns the map's next key, or advances to the next map and returns `undefined`. */
  #nextKeyOf({ source, keys }: ChangedMap): string | undefined {
    this.#keys ??= keys === 'all' ? source.keys()[Symbol.iterator]() : keys.keys()
    const next = this.#keys.next()
    if (next.done !== true) return next.value
    this.#keys = undefined
    this.#mapIndex += 1
    return undefined
  }

  /** Adds a key to the message. If the key starts a new part, returns the part that was just completed. */
  #addKey(map: ChangedMap, key: string): Part | undefined {
    const reading = readKey(map, key)
    if (reading === undefined) return undefined
    if (map.keys === 'all') {
      if (!belongsInSnapshot(reading)) return undefined
      this.snapshotKeyCount += 1
    }
    const fullPart = this.#part.isFull ? this.#part : undefined
    if (fullPart !== undefined) this.#part = new Part({ kind: 'changes' })
    this.#part.addKey(map, key, reading)
    return fullPart
  }
}

/** Returns `undefined` for a key that must wait for the next message. */
const readKey = ({ source, keys }: ChangedMap, key: string): Reading | undefined => {
  const end = keys === 'all' ? undefined : keys.get(key)
  // Keep the removals that we've recorded, because the next message can't tell a deletion from a loss.
  if (source.isReplaced?.() === true) return typeof end === 'object' ? { details: { ...end } } : undefined
  if (end === undefined) return source.read(key)
  return end === 'absent' ? {} : { details: { ...end }, ...source.read(key) }
}

/**
 * Whether a snapshot should include a key. Deleted keys are omitted, because they pile up as jobs finish and clients
 * treat a missing key as deleted anyway. Expired and invalid keys are included because clients can't infer those
 * states.
 */
const belongsInSnapshot = ({ value, details }: Reading): boolean =>
  value !== undefined || details?.kind === 'expired' || details?.reason === 'invalid'

/** Soft size limit for a part. The value that crosses it is still included. */
const partBytes = 256 * 1024

interface ChangesDraft extends MapChanges {
  readonly set: [key: string, value: unknown][]
  readonly deleted: string[]
  details?: ValueDetails[]
  ttls?: { key: string; remainingMs: number }[]
}

/** A message part under construction. */
class Part {
  readonly #changes = new Map<ChangedMap, ChangesDraft>()
  #keyCount = 0
  #bytes = 0

  constructor(readonly message: MessageDraft) {}

  get isFull(): boolean {
    return this.#keyCount === entriesPerTurn || this.#bytes >= partBytes
  }

  addMap(map: ChangedMap, isWhole: boolean): ChangesDraft {
    const { list, name } = map.source
    const changes: ChangesDraft = { name, isWhole, set: [], deleted: [] }
    if (list === 'values') changes.details = []
    this.message[list] = [...(this.message[list] ?? []), changes]
    this.#changes.set(map, changes)
    return changes
  }

  /**
   * Adds a key, marking it deleted if it has no value. When we send a whole map, a key without a value only appears in
   * `details`, for the benefit of clients that missed the removal.
   */
  addKey(map: ChangedMap, key: string, { value, details, remainingMs }: Reading): void {
    const changes = this.#changes.get(map) ?? this.addMap(map, false)
    const copy = serializable(value)
    if (value !== undefined) changes.set.push([key, copy])
    else if (!map.isWhole) changes.deleted.push(key)
    if (details !== undefined) changes.details?.push(details)
    if (remainingMs !== undefined) {
      changes.ttls ??= []
      changes.ttls.push({ key, remainingMs })
    }
    this.#keyCount += 1
    this.#bytes += key.length + estimatedBytesOf(copy)
  }
}
