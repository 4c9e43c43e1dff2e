/**
 * The wire format of messages. A frame is a JSON array of envelopes, a NUL byte, and the binary parts of their values. So it needs one
 * write, one encryption and one `JSON.parse`, however many messages it holds.
 *
 * A later version may add kinds, and fields at the end of an envelope. This version skips both.
 */
import { types } from 'node:util'
import { copyJson } from '../../core/lib/json.js'
import { show } from '../../lib/show.js'
import type { MessageHeaders } from '../types.js'

/** A value and its headers, as they travel. JSON has no `undefined`, so the property is absent then. */
interface Body {
  readonly value?: unknown
  readonly headers?: MessageHeaders | undefined
}

/** The binary parts of a value, in the order in which its JSON has the marker in their place. */
export interface Binaries {
  /** Random, so that no string of the value equals it. */
  readonly marker: string
  readonly parts: Buffer[]
}

/** A copy of what the application sends, so that it may change its value afterwards. */
export interface Payload {
  readonly body: Body
  readonly binaries: Binaries | undefined
}

export type Message = readonly [kind: 'message' | 'broadcast', topic: string, body: Body]

export const isMessage = (envelope: Envelope): envelope is Message =>
  envelope[0] === 'message' || envelope[0] === 'broadcast'

/** Starts a call. A request has one response, and a stream any number of values. The ids of a caller ascend. */
export type Opening =
  | readonly [kind: 'request', id: number, topic: string, body: Body, timeoutMs: number]
  | readonly [kind: 'stream', id: number, topic: string, body: Body]

/** What a handler sends to its caller. `next` also ends a request. The body of an `error` holds its cause. */
export type Reply =
  | readonly [kind: 'next', id: number, body: Body]
  | readonly [kind: 'complete' | 'running', id: number]
  | readonly [kind: 'error', id: number, code: string, detail: string, hasRun: boolean, body: Body]

export type CallContent =
  | Opening
  | Reply
  /** The caller of a quiet stream sends `check`, and expects `running`. */
  | readonly [kind: 'cancel' | 'check', id: number]
  /** The sender has ended all its own calls to the receiver, and the receiver's calls up to this id. */
  | readonly [kind: 'reset', lastId: number]

/** The sender has dropped envelopes, or has broadcast without the receiver. The next envelope has this number. */
export type Skip = readonly [kind: 'skip', number: number, messagesBefore: number, broadcastsBefore: number]

/** Messages and the envelopes of calls wait in a queue. Both sides count them, so their numbers need not travel. */
export type Envelope =
  | Message
  | CallContent
  | Skip
  /** Opens each connection. `from` and `to` are endpoint ids. With the address, the receiver can reply before gossip lists the sender. */
  | readonly [kind: 'hello', from: string, to: string, queueId: number, host: string, port: number]
  /** The receiver expects this number next. The first confirmation of a connection answers the hello. */
  | readonly [kind: 'confirm', number: number]

/** An envelope as JSON, and the binary parts that JSON cannot carry. */
export interface Encoded {
  readonly text: string
  readonly parts: readonly Buffer[] | undefined
  /** The size of both together. */
  readonly bytes: number
}

/** A frame ends with the first envelope that fills it to this size. */
export const fullFrameBytes = 64 * 1024
/** Every node accepts envelopes of this size, so nodes with different limits work together. */
export const maxEnvelopeBytes = 32 * 1024 * 1024
export const maxFrameBytes = maxEnvelopeBytes + 2 * fullFrameBytes

/** Far below the depth at which a receiver would run out of stack. */
const maxDepth = 1000

/** Throws if the value or the headers would arrive changed. */
export const payloadOf = (original: unknown, headers?: MessageHeaders): Payload => {
  if (headers !== undefined && !isHeaders(headers))
    throw new Error(`headers must be strings by name, not ${show(headers)}`)
  let binaries: Binaries | undefined
  const detach = (instance: object): string | undefined => {
    const view = types.isArrayBuffer(instance) ? new Uint8Array(instance) : instance
    if (!ArrayBuffer.isView(view)) return undefined
    binaries ??= { marker: crypto.randomUUID(), parts: [] }
    binaries.parts.push(Buffer.from(new Uint8Array(view.buffer, view.byteOffset, view.byteLength)))
    return binaries.marker
  }
  const value = original === undefined ? undefined : copyJson(original, maxDepth, detach)
  return { body: headers === undefined ? { value } : { value, headers: { ...headers } }, binaries }
}

export const encode = (json: Envelope, binaries?: Binaries): Encoded => {
  const sizes = binaries?.parts.map(({ length }) => length)
  const text = JSON.stringify(binaries === undefined ? json : { json, marker: binaries.marker, sizes })
  const binaryBytes = sizes?.reduce((sum, size) => sum + size) ?? 0
  return { text, parts: binaries?.parts, bytes: Buffer.byteLength(text) + binaryBytes }
}

export const frameOf = (envelopes: readonly Encoded[]): Buffer => {
  const text = `[${envelopes.map(({ text }) => text).join()}]\0`
  // ASCII has the same bytes in Latin-1, which Node copies instead of encoding it.
  if (envelopes.every(({ text, parts, bytes }) => text.length === bytes && !parts)) return Buffer.from(text, 'latin1')
  return Buffer.concat([Buffer.from(text), ...envelopes.flatMap(({ parts }) => parts ?? [])])
}

/** The envelopes of a frame, with `undefined` for each one of an unknown kind. Throws if the frame is invalid. */
export const envelopesIn = (frame: Buffer): (Envelope | undefined)[] => {
  const textBytes = frame.indexOf(0)
  const parsed: unknown = JSON.parse(frame.toString('utf8', 0, textBytes))
  if (!Array.isArray(parsed)) throw new Error('a frame must be a list of envelopes')
  let offset = textBytes + 1
  const withBinaries = ({ json, marker, sizes }: { json: unknown; marker: string; sizes: unknown[] }): unknown => {
    let index = 0
    return attach(json, marker, () => {
      const bytes = sizes[index++]
      if (!isCount(bytes) || offset + bytes > frame.length) throw new Error('a binary part is missing')
      offset += bytes
      return frame.subarray(offset - bytes, offset)
    })
  }
  return parsed.map((item) => validate(Array.isArray(item) ? item : withBinaries(item as never)))
}

/** Replaces each marker in parsed JSON with the next binary part. */
const attach = (json: unknown, marker: unknown, nextPart: () => Buffer): unknown => {
  if (json === marker) return nextPart()
  if (typeof json !== 'object' || json === null) return json
  const parts = json as Record<string, unknown>
  for (const key of Object.keys(parts)) parts[key] = attach(parts[key], marker, nextPart)
  return parts
}

const isText = (field: unknown): boolean => typeof field === 'string'
const isFlag = (field: unknown): boolean => typeof field === 'boolean'
export const isCount = (field: unknown): field is number => Number.isSafeInteger(field) && (field as number) >= 0
export const isEndpointId = (field: unknown): field is string => typeof field === 'string' && field.length <= 64
const isHeaders = (headers: unknown): boolean =>
  Object.prototype.toString.call(headers) === '[object Object]' &&
  Object.values(headers as object).every((value) => typeof value === 'string')
const isBody = (field: unknown): boolean =>
  typeof field === 'object' && field !== null && (!('headers' in field) || isHeaders(field.headers))

const fields = new Map<unknown, readonly ((field: unknown) => boolean)[]>(
  Object.entries({
    message: [isText, isBody],
    broadcast: [isText, isBody],
    request: [isCount, isText, isBody, isCount],
    stream: [isCount, isText, isBody],
    next: [isCount, isBody],
    complete: [isCount],
    running: [isCount],
    error: [isCount, isText, isText, isFlag, isBody],
    cancel: [isCount],
    check: [isCount],
    reset: [isCount],
    skip: [isCount, isCount, isCount],
    hello: [isEndpointId, isEndpointId, isCount, isText, isCount],
    confirm: [isCount],
  } satisfies Record<Envelope[0], unknown>),
)

const validate = (envelope: unknown): Envelope | undefined => {
  if (!Array.isArray(envelope)) throw new Error('an envelope must be a list')
  const checks = fields.get(envelope[0])
  if (checks === undefined) return undefined
  if (checks.every((check, i) => check(envelope[i + 1]))) return envelope as unknown as Envelope
  throw new Error(`an envelope of the kind "${String(envelope[0])}" has an invalid field`)
}
