import type { Entry } from '../../core/state/maps/entry.js'
import type { PeerState } from '../../core/state/maps/peer-state.js'
import type { VersionedMap } from '../../core/state/maps/versioned-map.js'
import { memoizeByIdentity } from '../../../lib/memoize.js'
import { SortedMap } from '../../../lib/sorted-map.js'
import { isReserved } from '../runtime/typed-values.js'

/**
 * How many searches it takes to index a map. Indexing a key costs about this many times as much as scanning it, so no
 * search is much slower than a scan.
 */
const searchesPerIndex = 32

/**
 * Finds the application's keys in one member's map by prefix.
 *
 * Writes don't update the index, so it costs nothing unless someone searches. It covers the entries up to a version,
 * and each search extends it a little and scans the rest.
 */
class KeyIndex {
  /** May include keys that the map has since dropped. */
  #keys = SortedMap.empty<true>()
  #version = 0

  constructor(private readonly entries: VersionedMap) {}

  *search(prefix: string, maxVersion: number): Generator<Entry> {
    this.#extend(maxVersion)
    const version = this.#version
    for (const key of this.#keys.keysFrom(prefix)) {
      if (!key.startsWith(prefix)) break
      const entry = this.entries.get(key)
      if (entry === undefined) this.#keys = this.#keys.without(key)
      else if (entry.version <= version) yield entry
    }
    yield* this.entries.since(version, (key) => key.startsWith(prefix) && !isReserved(key))
  }

  #extend(maxVersion: number): void {
    const { entries } = this
    // Start over once most of the keys are gone, because a search only removes the ones that it meets.
    if (this.#keys.size > 2 * entries.size) {
      this.#keys = SortedMap.empty()
      this.#version = 0
    }
    let budget = entries.size / searchesPerIndex
    for (const { key, version } of entries.since(this.#version, (key) => !isReserved(key))) {
      if (!this.#keys.has(key)) this.#keys = this.#keys.with(key, true)
      this.#version = version
      budget -= 1
      if (budget < 0) return
    }
    this.#version = maxVersion
  }
}

const indexOf = memoizeByIdentity((entries: VersionedMap) => new KeyIndex(entries))

/**
 * Yields the entries of the application's keys that begin with `prefix`, including tombstones, in no particular order.
 * Don't change the map while iterating.
 */
export const entriesWithPrefix = (
  { entries, maxVersion }: Pick<PeerState, 'entries' | 'maxVersion'>,
  prefix: string,
): Generator<Entry> => indexOf(entries).search(prefix, maxVersion)
