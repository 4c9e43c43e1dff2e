import { entriesPerTurn } from '../core/state/tuning.js'
import type { ClusterFeedMessage, MapChanges, ValueDetails } from './message.js'
import { estimatedBytesOf, serializable } from './serializable.js'

/** The values of a member, a shared map, or the list of a presence topic, as one subscriber may see it. */
export interface FeedMap {
  /** The list of a message that holds the map. */
  readonly list: 'values' | 'maps' | 'presence'
  readonly name: string
  /** Whether the server may still lack keys, so that the page must keep those from its last server. */
  isIncomplete: boolean
  /** Read on demand, because a map may be large. They may include keys that the subscriber may not see. */
  readonly keys: () => Iterable<string>
  readonly read: (key: string) => Reading
}

/** Empty for a key that the subscriber may not see. Only the values of a member have details. */
export interface Reading {
  readonly value?: unknown
  readonly details?: ValueDetails
}

/**
 * How the last change of a key has ended its value. The details of a member's value are needed because the node may drop its tombstone
 * before the next message. A key of a shared map is `'absent'`, and is not read, because a read would give its default.
 */
export type KeyEnd = ValueDetails | 'absent'

export interface ChangedMap {
  readonly source: FeedMap
  /** Whether the page drops the keys that the message lacks. */
  readonly isWhole: boolean
  /** Only keys that the subscriber may see. */
  readonly keys: Map<string, KeyEnd | undefined> | 'all'
}

export type MessageDraft = { -readonly [List in keyof ClusterFeedMessage]: ClusterFeedMessage[List] }

/**
 * Reads the maps into parts of at most a thousand keys. The first has the head and names all maps, and each later one adds keys to
 * them. Hidden keys do not count, so the parts do not tell how many there are. Reading them can end a turn without a part.
 */
export class MessageParts {
  readonly kind: ClusterFeedMessage['kind']
  /** The number of visible keys so far in the maps that are read in full. */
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

  /** Does the work of one turn of the event loop. Returns the next part, if that is complete. */
  read(): ClusterFeedMessage | undefined {
    // A full part needs one more key to know that it is not the last.
    for (let readCount = 0; readCount < entriesPerTurn + Number(this.#part.isFull);) {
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

  /** After the last key, it moves on to the next map. */
  #nextKeyOf({ source, keys }: ChangedMap): string | undefined {
    this.#keys ??= keys === 'all' ? source.keys()[Symbol.iterator]() : keys.keys()
    const next = this.#keys.next()
    if (next.done !== true) return next.value
    this.#keys = undefined
    this.#mapIndex += 1
    return undefined
  }

  /** Returns the previous part if the key begins a new one. */
  #addKey(map: ChangedMap, key: string): Part | undefined {
    const reading = readKey(map, key)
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

const readKey = ({ source, keys }: ChangedMap, key: string): Reading => {
  const end = keys === 'all' ? undefined : keys.get(key)
  if (end === undefined) return source.read(key)
  return end === 'absent' ? {} : { details: { ...end }, ...source.read(key) }
}

/** Each finished job leaves a deleted key, and a page takes an absent key for deleted anyway. It cannot infer the other ends. */
const belongsInSnapshot = ({ value, details }: Reading): boolean =>
  value !== undefined || details?.kind === 'expired' || details?.reason === 'invalid'

/** A part ends with the value that reaches this size. */
const partBytes = 256 * 1024

interface ChangesDraft extends MapChanges {
  readonly set: [key: string, value: unknown][]
  readonly deleted: string[]
  details?: ValueDetails[]
}

/** One part of a message while it is filled. */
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

  /** A key without a value counts as deleted. A whole map has only its details, for a page that has missed its end. */
  addKey(map: ChangedMap, key: string, { value, details }: Reading): void {
    const changes = this.#changes.get(map) ?? this.addMap(map, false)
    const copy = serializable(value)
    if (value !== undefined) changes.set.push([key, copy])
    else if (!map.isWhole) changes.deleted.push(key)
    if (details !== undefined) changes.details?.push(details)
    this.#keyCount += 1
    this.#bytes += key.length + estimatedBytesOf(copy)
  }
}
