/**
 * A frame is a JSON array of envelopes, a NUL byte, and the binary parts of their values. So it needs one write, one encryption and one
 * `JSON.parse`, however many messages it holds.
 */
import { types } from 'node:util'
import { copyJson } from '../../../lib/pure/json.js'
import { showRedacted } from '../../../lib/show.js'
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

/** The binary parts of a value, in the order in which its JSON has the placeholder in their place. */
export interface Binaries {
  /** Random, so that no string of the value equals it. */
  readonly placeholder: string
  readonly parts: Buffer[]
}

/** A copy of what the application sends, so that it may change its value afterwards. */
export interface Payload {
  readonly body: Body
  readonly binaries: Binaries | undefined
}

/** An envelope as JSON, and the binary parts that JSON cannot carry. */
export interface EncodedEnvelope {
  readonly json: string
  readonly parts: readonly Buffer[] | undefined
  /** The size of both together. */
  readonly bytes: number
}

/** The form in a frame of an envelope that has binary parts. */
interface WithBinaries {
  readonly fields: unknown
  readonly placeholder: string
  readonly sizes: readonly unknown[]
}

/** A frame ends with the first envelope that fills it to this size. */
export const fullFrameBytes = 64 * 1024
export const maxFrameBytes = maxEnvelopeBytes + 2 * fullFrameBytes

/** Far below the depth at which a receiver would run out of stack. */
const maxDepth = 1000

/** Throws if the value or the headers would arrive changed. */
export const payloadOf = (original: unknown, headers?: MessageHeaders): Payload => {
  if (headers !== undefined && !isHeaders(headers))
    throw new Error(`headers must be strings by name, not ${showRedacted(headers)}`)
  let binaries: Binaries | undefined
  const detach = (instance: object): string | undefined => {
    const view = types.isArrayBuffer(instance) ? new Uint8Array(instance) : instance
    if (!ArrayBuffer.isView(view)) return undefined
    binaries ??= { placeholder: crypto.randomUUID(), parts: [] }
    binaries.parts.push(Buffer.from(new Uint8Array(view.buffer, view.byteOffset, view.byteLength)))
    return binaries.placeholder
  }
  const value = original === undefined ? undefined : copyJson(original, maxDepth, detach)
  return { body: headers === undefined ? { value } : { value, headers: { ...headers } }, binaries }
}

export const encode = (envelope: Envelope, binaries?: Binaries): EncodedEnvelope => {
  const fields = toFields(envelope)
  if (binaries === undefined) {
    const json = JSON.stringify(fields)
    return { json, parts: undefined, bytes: Buffer.byteLength(json) }
  }
  const { placeholder, parts } = binaries
  const sizes = parts.map(({ length }) => length)
  const json = JSON.stringify({ fields, placeholder, sizes } satisfies WithBinaries)
  return { json, parts, bytes: sizes.reduce((sum, size) => sum + size, Buffer.byteLength(json)) }
}

export const frameOf = (envelopes: readonly EncodedEnvelope[]): Buffer => {
  const json = `[${envelopes.map(({ json }) => json).join()}]\0`
  // ASCII has the same bytes in Latin-1, which Node copies instead of encoding it.
  if (envelopes.every(isAscii)) return Buffer.from(json, 'latin1')
  return Buffer.concat([Buffer.from(json), ...envelopes.flatMap(({ parts }) => parts ?? [])])
}

const isAscii = ({ json, parts, bytes }: EncodedEnvelope): boolean => parts === undefined && json.length === bytes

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
