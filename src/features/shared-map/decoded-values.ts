import { jsonEqual } from '../../lib/pure/json.js'
import { type Json, type Namespace, UnknownKeyError } from '../../gossip/index.js'
import { messageOf, show } from '../../lib/show.js'
import type { Codecs } from './codecs.js'
import type { MapContext } from './context.js'
import type { MapEntry } from './table/entries.js'

/** The value of each entry after validation. The schema runs once for an entry, and not at each read. */
export class DecodedValues {
  /** The values that differ from their JSON: the schema has transformed them, or they fail validation and are `undefined`. */
  readonly #values = new WeakMap<MapEntry, Json | undefined>()
  readonly #unreported = new WeakMap<MapEntry, Parameters<Namespace['report']>[0]>()

  constructor(
    private readonly context: MapContext,
    private readonly codecs: Codecs,
  ) {}

  /** `undefined` for a deletion, and for a value that fails validation. It ignores the expiry. */
  of(entry: MapEntry): Json | undefined {
    return this.#values.has(entry) ? this.#values.get(entry) : entry.value
  }

  /**
   * Runs the schema, which is code of the application.
   *
   * @param shown The entry that the application sees under this key. An equal value keeps its identity, and needs no validation.
   */
  add(entry: MapEntry, shown: MapEntry | undefined): void {
    if (entry.value === undefined) return
    const isEqual = shown?.value !== undefined && jsonEqual(entry.value, shown.value)
    const kept = isEqual ? this.of(shown) : undefined
    const value = kept === undefined ? this.#decode(entry, entry.value) : kept
    if (value !== entry.value) this.#values.set(entry, value)
  }

  /** Reports the entry if it has failed validation. Call this after the change, because a subscriber may read or repair the key. */
  reportRefusal(entry: MapEntry): void {
    const diagnostic = this.#unreported.get(entry)
    if (diagnostic === undefined) return
    this.#unreported.delete(entry)
    this.context.namespace.report(diagnostic)
  }

  #decode(entry: MapEntry, json: Json): Json | undefined {
    const { key } = entry
    try {
      return this.codecs.decode(key, json)
    } catch (cause) {
      const message = `this node hides ${show(key)} of the shared map "${this.context.name}", and keeps it for other nodes: ${messageOf(cause)}`
      const kind = cause instanceof UnknownKeyError ? 'unknown-key' : 'value-refused'
      this.#unreported.set(entry, { kind, message, key })
      return undefined
    }
  }
}
