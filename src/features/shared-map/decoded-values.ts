import { isExactCopy } from '../../lib/pure/exact-copy.js'
import { jsonEqual } from '../../lib/pure/json.js'
import { type Json, type Namespace, UnknownKeyError } from '../../gossip/index.js'
import { messageOf, show } from '../../lib/show.js'
import type { Codecs } from './codecs.js'
import type { MapContext } from './context.js'
import type { MapEntry } from './table/entries.js'

/** Caches validated values, so the schema runs once per entry rather than on every read. */
export class DecodedValues {
  /**
   * The decoded value for each entry, or `undefined` if it's invalid. An entry is left out if the schema returned its
   * JSON unchanged, or an exact copy of it.
   */
  readonly #values = new WeakMap<MapEntry, Json | undefined>()
  readonly #unreported = new WeakMap<MapEntry, Parameters<Namespace['report']>[0]>()

  constructor(
    private readonly context: MapContext,
    private readonly codecs: Codecs,
  ) {}

  /** Returns an entry's value, ignoring expiry. Returns `undefined` for deletions and invalid values. */
  of(entry: MapEntry): Json | undefined {
    return this.#values.has(entry) ? this.#values.get(entry) : entry.value
  }

  /**
   * Validates an entry and caches the result. Note that this runs application code (the schema).
   *
   * @param shown The entry currently visible under this key. If it has the same value as `entry`, we reuse its result
   * and skip validation.
   */
  add(entry: MapEntry, shown: MapEntry | undefined): void {
    if (entry.value === undefined) return
    const isEqual = shown?.value !== undefined && jsonEqual(entry.value, shown.value)
    const kept = isEqual ? this.of(shown) : undefined
    const value = kept === undefined ? this.#decode(entry, entry.value) : kept
    if (Object.is(value, entry.value)) return
    if (kept !== undefined && kept === shown?.value && isExactCopy(kept, entry.value)) {
      // Readers keep the object that they already have, so let the entry share it. Its content doesn't change.
      Object.assign(entry, { value: kept })
      return
    }
    this.#values.set(entry, value)
    if (value !== undefined) this.context.table.sums.footprints.noteCopy(entry, value)
  }

  /**
   * Reports the entry if it failed validation. Call this after applying the change, because a subscriber may read or
   * fix the key.
   */
  reportRefusal(entry: MapEntry): void {
    const diagnostic = this.#unreported.get(entry)
    if (diagnostic === undefined) return
    this.#unreported.delete(entry)
    this.context.namespace.report(diagnostic)
  }

  #decode(entry: MapEntry, json: Json): Json | undefined {
    const { key } = entry
    try {
      const decoded = this.codecs.decode(key, json)
      return isExactCopy(decoded, json) ? json : decoded
    } catch (cause) {
      const message = `ignoring ${show(key)} in shared map "${this.context.name}" (it is still replicated to other nodes): ${messageOf(cause)}`
      const kind = cause instanceof UnknownKeyError ? 'unknown-key' : 'value-refused'
      this.#unreported.set(entry, { kind, message, key })
      return undefined
    }
  }
}
