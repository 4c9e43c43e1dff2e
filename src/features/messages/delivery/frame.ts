/**
 * A frame consists of a JSON array of envelopes, a NUL byte and any binary parts. However many messages it holds, it
 * takes just one write, one encryption and one `JSON.parse`.
 */
import { types } from 'node:util'
import { ByteBudget } from '../../../lib/pure/byte-budget.js'
import { copyJson } from '../../../lib/pure/json.js'
import { showUnquoted } from '../../../lib/show.js'
import { isCount } from '../../common/guards.js'
import type { MessageHeaders } from '../types.js'
import {
  type Body,
  type Envelope,
  fromFields,
  isHeaders,
  maxEnvelopeBytes,
  type ReceivedEnvelope,
  toFields,
} from './envelope.js'

/** A value's binary parts, in the order their placeholders appear in its JSON. */
export interface Binaries {
  /** The string that stands in for each binary part. It's random, so it won't collide with a string in the value. */
  readonly placeholder: string
  readonly parts: Buffer[]
}

/** A copy of the value being sent, so the application is free to mutate the original. */
export interface Payload {
  readonly body: Body
  readonly binaries: Binaries | undefined
}

/** An envelope serialized as JSON, plus any binary parts, which are sent alongside it. */
export interface EncodedEnvelope {
  /** UTF-8, with one character per byte. In an ordinary string, a single emoji doubles the size of every character. */
  readonly json: string
  /**
   * The binary parts, joined. Small ones are a string with one character per byte, because a small `Buffer` takes over
   * 100 bytes, and keeps the whole pool that it came from alive.
   */
  readonly binary: Buffer | string | undefined
}

export const bytesOf = ({ json, binary }: EncodedEnvelope): number => json.length + (binary?.length ?? 0)

/** How an envelope with binary parts is represented in a frame. */
interface WithBinaries {
  readonly fields: unknown
  readonly placeholder: string
  readonly sizes: readonly unknown[]
}

/** We stop adding envelopes to a frame once it reaches this size. */
export const fullFrameBytes = 64 * 1024
export const maxFrameBytes = maxEnvelopeBytes + 2 * fullFrameBytes

/** The nesting limit for values, well below the depth that would overflow a receiver's stack. */
const maxDepth = 1000

/**
 * Copies a value for sending. Throws if the value or headers wouldn't survive serialization, and throws a
 * `TooLargeError` as soon as they exceed `maxBytes`.
 */
export const payloadOf = (original: unknown, headers?: MessageHeaders, maxBytes = Infinity): Payload => {
  if (headers !== undefined && !isHeaders(headers))
    throw new Error(`headers must be an object with string values, not ${showUnquoted(headers)}`)
  const budget = new ByteBudget(maxBytes)
  if (headers !== undefined) for (const text of Object.values(headers)) budget.spend(text.length)
  let binaries: Binaries | undefined
  const detach = (instance: object): string | undefined => {
    const view = types.isArrayBuffer(instance) ? new Uint8Array(instance) : instance
    if (!ArrayBuffer.isView(view)) return undefined
    binaries ??= { placeholder: crypto.randomUUID(), parts: [] }
    budget.spend(view.byteLength + binaries.placeholder.length)
    binaries.parts.push(Buffer.from(new Uint8Array(view.buffer, view.byteOffset, view.byteLength)))
    return binaries.placeholder
  }
  const value = original === undefined ? undefined : copyJson(original, maxDepth, budget, detach)
  return { body: headers === undefined ? { value } : { value, headers: { ...headers } }, binaries }
}

export const encode = (envelope: Envelope, binaries?: Binaries): EncodedEnvelope => {
  const fields = toFields(envelope)
  if (binaries === undefined) return { json: asBytes(JSON.stringify(fields)), binary: undefined }
  const { placeholder, parts } = binaries
  const sizes = parts.map(({ length }) => length)
  const json = asBytes(JSON.stringify({ fields, placeholder, sizes } satisfies WithBinaries))
  const joined = parts.length === 1 ? (parts[0] as Buffer) : Buffer.concat(parts)
  return { json, binary: joined.length < Buffer.poolSize / 2 ? joined.toString('latin1') : joined }
}

const asBytes = (text: string): string =>
  Buffer.byteLength(text) === text.length ? text : Buffer.from(text).toString('latin1')

export const frameOf = (envelopes: readonly EncodedEnvelope[]): Buffer => {
  const json = Buffer.from(`[${envelopes.map(({ json }) => json).join()}]\0`, 'latin1')
  if (envelopes.every(({ binary }) => binary === undefined)) return json
  const binaries = envelopes.flatMap(({ binary = [] }) =>
    typeof binary === 'string' ? Buffer.from(binary, 'latin1') : binary,
  )
  return Buffer.concat([json, ...binaries])
}

/** Throws if the frame is invalid. */
export const envelopesIn = (frame: Buffer): ReceivedEnvelope[] => {
  const jsonBytes = frame.indexOf(0)
  const items: unknown = JSON.parse(frame.toString('utf8', 0, jsonBytes))
  if (!Array.isArray(items)) throw new Error('a frame must be a list of envelopes')
  let offset = jsonBytes + 1
  const takePart = (bytes: unknown): Buffer => {
    if (!isCount(bytes) || offset + bytes > frame.length) throw new Error('a binary part is missing')
    offset += bytes
    return frame.subarray(offset - bytes, offset)
  }
  const withParts = ({ fields, placeholder, sizes }: WithBinaries): unknown => {
    const remainingSizes = sizes.values()
    return attach(fields, placeholder, () => takePart(remainingSizes.next().value))
  }
  return items.map((item) => fromFields(Array.isArray(item) ? item : withParts(item as WithBinaries)))
}

/** Replaces each placeholder in parsed JSON with the next binary part. */
const attach = (json: unknown, placeholder: unknown, nextPart: () => Buffer): unknown => {
  if (json === placeholder) return nextPart()
  if (typeof json !== 'object' || json === null) return json
  const parts = json as Record<string, unknown>
  for (const key of Object.keys(parts)) parts[key] = attach(parts[key], placeholder, nextPart)
  return parts
}
