import type { Config } from './options/config.js'
import type { Diagnostic, Update as CoreUpdate } from '../core/state/events.js'
import { copyJson, deepFreeze, type Json } from '../core/lib/json.js'
import type { PeerName } from '../core/state/messages/message.js'
import { UnknownKeyError, ValueError } from '../lib/errors.js'
import { reasonOf, show } from '../lib/show.js'
import { fitsBytes } from '../network/wire/bytes.js'
import { entryBytes } from '../network/wire/peer-state.js'
import { isReserved } from './namespace.js'
import type { Update } from './types.js'
import { type ValueCodec, valueCodecOf } from './schema.js'

/** A value of a peer that passes validation, or the diagnostic to report instead. */
export type Reading = { readonly value: unknown } | { readonly refused: Diagnostic }

/** The update and the diagnostic that result from an update of the core. */
export interface TypedUpdate<V extends object> {
  readonly update?: Update<V>
  readonly refused?: Diagnostic | undefined
}

/** Translates between the application's typed values and the JSON that travels, within the limits of the schema and the options. */
export class TypedValues<V extends object> {
  /** By key; `undefined` without a schema. */
  readonly #codecs: ReadonlyMap<string, ValueCodec> | undefined

  constructor(private readonly config: Config) {
    const { schema } = config
    this.#codecs = schema && new Map(Object.entries(schema).map(([key, entry]) => [key, valueCodecOf(entry)]))
  }

  /** The JSON of a value to be published, and the size of its entry. Throws typed errors that say what to change. */
  encode(key: string, value: unknown): { readonly json: Json; readonly bytes: number } {
    this.checkKey(key)
    const json = this.#toJson(key, value)
    const bytes = entryBytes(key, json)
    if (bytes > this.config.maxEntryBytes) {
      const limit = this.config.maxEntryBytes
      throw new ValueError(
        `cannot publish ${show(key)}: it takes ${bytes} bytes, more than maxEntryBytes = ${limit}; ` +
          'publish a reference to it, or raise the limit on all nodes',
        { limit: { name: 'maxEntryBytes', max: limit } },
      )
    }
    return { json, bytes }
  }

  /** Throws unless the key may be used. */
  checkKey(key: unknown): asserts key is string {
    if (typeof key !== 'string') throw new UnknownKeyError(`a key must be a string, not ${typeof key}`)
    const { maxKeyBytes } = this.config
    if (this.#codecs?.has(key) === false && !isReserved(key)) {
      const known = [...this.#codecs.keys()].map(show).join(', ')
      throw new UnknownKeyError(
        `the key ${show(key)} is not in the schema (it has ${known}); add it there or fix the name`,
      )
    }
    if (!fitsBytes(key, maxKeyBytes)) {
      throw new ValueError(
        `a key of ${Buffer.byteLength(key)} bytes: at most maxKeyBytes = ${maxKeyBytes} are allowed`,
        { limit: { name: 'maxKeyBytes', max: maxKeyBytes } },
      )
    }
  }

  /** Decodes a published value. The result is frozen, because it is the value that this node passes on to others. */
  read(peer: PeerName, key: string, held: Json): Reading {
    const json = deepFreeze(held)
    if (this.#codecs === undefined || isReserved(key)) return { value: json }
    const codec = this.#codecs.get(key)
    if (codec === undefined) {
      const message = `${peer} publishes ${show(key)}, which is not in this node's schema: the value is hidden; add the key, or ignore this during a rolling update`
      return { refused: { kind: 'unknown-key', message, peer, key } }
    }
    try {
      return { value: codec.decode(json) }
    } catch (cause) {
      const message = `${peer} publishes under ${show(key)} a value that fails validation (${reasonOf(cause)}): the value is hidden; use compatible schemas on all nodes`
      return { refused: { kind: 'value-refused', message, peer, key } }
    }
  }

  /** Like `read`, but returns `undefined` for an invalid value. */
  valueOf(peer: PeerName, key: string, json: Json): unknown {
    const reading = this.read(peer, key, json)
    return 'value' in reading ? reading.value : undefined
  }

  /** Applies the schema to an update of the core. */
  update(core: CoreUpdate): TypedUpdate<V> {
    const { peer, key, kind, value, previous: before } = core
    const previous = before === undefined ? undefined : this.valueOf(peer, key, before)
    const reading = kind === 'set' ? this.read(peer, key, value as Json) : undefined
    if (reading !== undefined && 'value' in reading) {
      const isUnchanged = reading.value === value && previous === before
      return { update: (isUnchanged ? core : { ...core, value: reading.value, previous }) as unknown as Update<V> }
    }
    const refused = reading?.refused
    // the application never saw an invalid value, so it does not see its removal
    if (previous === undefined) return { refused }
    // an invalid value that replaces a valid one appears as a deletion
    const gone = { ...core, kind: kind === 'set' ? 'deleted' : kind, value: undefined, previous, expiresAt: undefined }
    return { refused, update: gone as unknown as Update<V> }
  }

  /** Every step can run code of the application: its codec, or a getter of the value. */
  #toJson(key: string, value: unknown): Json {
    try {
      const encoded = this.#codecs === undefined || isReserved(key) ? value : this.#codecs.get(key)?.encode(value)
      return copyJson(encoded, this.config.maxDepth)
    } catch (cause) {
      throw new ValueError(`cannot publish ${show(key)}: ${reasonOf(cause)}`, { cause })
    }
  }
}
