import type { Observable } from 'rxjs'
import type { ClusterFeedMessage, MapChanges } from './message.js'

/** A part of the feed of one subscriber: the members, the shared maps, or presence. */
export interface FeedPart {
  /** Records changes while it is subscribed, and emits for each. */
  readonly changes$: Observable<unknown>
  /** The part's share of the next message: first everything, then what was recorded since the previous call. */
  readonly take: () => Omit<ClusterFeedMessage, 'kind'>
}

/** Reads the maps of a part. It leaves out what the subscriber may not see. */
export interface MapReader {
  readonly entries: (name: string) => Iterable<readonly [string, unknown]>
  readonly get: (name: string, key: string) => unknown
}

/** Those of the keys that have a value, with their values. */
export const entriesOf = (keys: Iterable<string>, get: (key: string) => unknown): (readonly [string, unknown])[] =>
  Array.from(keys, (key) => [key, get(key)] as const).filter(([, value]) => value !== undefined)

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

  take(): readonly MapChanges[] {
    const changed = [...this.#changed]
    this.#changed.clear()
    return changed.map(([name, keys]) => {
      if (keys === 'whole') return { name, isWhole: true, set: [...this.reader.entries(name)], deleted: [] }
      const set = entriesOf(keys, (key) => this.reader.get(name, key))
      for (const [key] of set) keys.delete(key)
      return { name, isWhole: false, set, deleted: [...keys] }
    })
  }
}
