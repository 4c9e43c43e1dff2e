import type { Observable } from 'rxjs'
import { hasMethod } from '../../lib/arguments.js'
import type { ClusterFeedMessage } from './message.js'

/** The lists of a message that hold maps. */
export type ListName = 'values' | 'maps' | 'presence'

/** A part of the feed of one subscriber: the members, the shared maps, or presence. */
export interface FeedPart {
  /** Records changes while it is subscribed, and emits for each. */
  readonly changes$: Observable<unknown>
  /** The part's share of the next message: first everything, then what was recorded since the previous call. */
  readonly take: () => Omit<ClusterFeedMessage, 'kind' | 'hasMore' | ListName> & {
    readonly changed: readonly ChangedMap[]
  }
}

/** Reads the maps of a part. */
export interface MapReader {
  readonly list: ListName
  /** Read on demand, because a map may be large. They may include keys that the subscriber may not see. */
  readonly keys: (name: string) => Iterable<string>
  /** `undefined` also for a key that the subscriber may not see. */
  readonly get: (name: string, key: string) => unknown
}

/** A map whose values a message has yet to read. */
export interface ChangedMap {
  readonly reader: MapReader
  readonly name: string
  readonly isWhole: boolean
  /** Only keys that the subscriber may see. `undefined` stands for all keys. */
  readonly keys: ReadonlySet<string> | undefined
}

/** Converts the results of a schema that `JSON.stringify` would refuse or empty: a bigint to a string, a `Set` or `Map` to an array. */
export const serializable = (value: unknown): unknown => {
  if (typeof value === 'bigint') return String(value)
  if (typeof value !== 'object' || value === null || hasMethod(value, 'toJSON')) return value
  if (Symbol.iterator in value) return Array.from(value as Iterable<unknown>, serializable)
  return Object.fromEntries(Object.entries(value).map(([key, part]) => [key, serializable(part)]))
}

/** Remembers which keys of some maps have changed, so that a message reads only these. */
export class ChangedKeys {
  readonly #changed = new Map<string, Set<string> | 'whole'>()

  /** @param names The maps that the first message contains. */
  constructor(
    private readonly reader: MapReader,
    names: Iterable<string>,
  ) {
    for (const name of names) this.addWhole(name)
  }

  add(name: string, key: string): void {
    const keys = this.#changed.get(name) ?? new Set<string>()
    if (keys !== 'whole') this.#changed.set(name, keys.add(key))
  }

  addWhole(name: string): void {
    this.#changed.set(name, 'whole')
  }

  take(): readonly ChangedMap[] {
    const { reader } = this
    const changed = [...this.#changed]
    this.#changed.clear()
    return changed.map(([name, keys]) =>
      keys === 'whole' ? { reader, name, isWhole: true, keys: undefined } : { reader, name, isWhole: false, keys },
    )
  }
}
