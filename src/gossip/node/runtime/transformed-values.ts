import { BoundedMap } from '../../../lib/pure/bounded-map.js'
import { isExactCopy } from '../../../lib/pure/exact-copy.js'
import { freezeDecoded, type Json } from '../../../lib/pure/json.js'
import type { PeerName } from '../../core/state/messages/message.js'
import type { ValueCodec } from '../contract/schema.js'

/** Limits the objects that we remember for strings and numbers, since nothing tells us when those are gone. */
const maxFromPrimitives = 10_000

/**
 * Stands for a decoded value that is the JSON itself. V8's minor GC treats a `WeakMap`'s values as strong references, so
 * an entry whose value is its own key would keep every overwritten value alive until the next full GC.
 */
const sameAsJson = Symbol('sameAsJson')

/**
 * Remembers the objects that a schema makes, so a value keeps its identity for as long as its JSON does. Most schemas
 * only copy their input. We return the JSON itself for those, so they don't double the memory.
 */
export class TransformedValues {
  readonly #fromObjects = new WeakMap<object, unknown>()
  readonly #fromPrimitives = new BoundedMap<string, { readonly json: Json; readonly value: object }>(maxFromPrimitives)

  /** Decodes frozen JSON and freezes the result. Throws if the codec rejects it. */
  decode(peer: PeerName, key: string, json: Json, codec: ValueCodec): unknown {
    if (typeof json === 'object' && json !== null) return this.#decodeObject(json, codec)
    const value = codec.decode(json)
    if (typeof value !== 'object' || value === null) return value
    const place = `${peer}\n${key}`
    const known = this.#fromPrimitives.get(place)
    if (known?.json === json) return known.value
    this.#fromPrimitives.set(place, { json, value })
    return freezeDecoded(value)
  }

  #decodeObject(json: Json & object, codec: ValueCodec): unknown {
    const known = this.#fromObjects.get(json)
    if (known !== undefined) return known === sameAsJson ? json : known
    const decoded = codec.decode(json)
    const value = isExactCopy(decoded, json) ? json : freezeDecoded(decoded)
    this.#fromObjects.set(json, value === json ? sameAsJson : value)
    return value
  }
}
