/**
 * The wire format of messages. A frame is a JSON array of envelopes, a NUL byte, and the binary parts of their values. So it needs one
 * write, one encryption and one `JSON.parse`, however many messages it holds.
 *
 * A later version may add kinds, and fields at the end of an envelope. This version skips both.
 */
import { attach, detach, type Place } from './binaries.js'

/** A value of the application. The box is empty for `undefined`, which JSON lacks. */
export type Box = readonly [value?: unknown]

export const box = (value: unknown): Box => (value === undefined ? [] : [value])

/** Starts a call. A request has one answer, and a stream any number of values. The ids of a caller ascend. */
export type Question =
  | readonly [kind: 'request', id: number, topic: string, value: Box, timeoutMs: number]
  | readonly [kind: 'stream', id: number, topic: string, value: Box]

/** What a handler sends to its caller. `next` also ends a request. */
export type Reply =
  | readonly [kind: 'next', id: number, value: Box]
  | readonly [kind: 'complete', id: number]
  | readonly [kind: 'error', id: number, code: string, detail: string]

/** The envelopes that wait in a queue. Both sides count them, so their numbers need not travel. */
export type Content =
  | readonly [kind: 'message', topic: string, value: Box]
  | Question
  | Reply
  | readonly [kind: 'cancel', id: number]
  /** The sender has ended all its own calls to the receiver, and the receiver's calls up to this id. */
  | readonly [kind: 'reset', lastId: number]

/** Opens each connection. `from` and `to` are endpoint ids. With the address, the receiver can reply before gossip lists the sender. */
export type Hello = readonly [kind: 'hello', from: string, to: string, queueId: number, host: string, port: number]

export type Envelope =
  | Content
  | Hello
  /** The sender has dropped envelopes. The next one has this number, and so many messages came before it. */
  | readonly [kind: 'skip', number: number, messagesBefore: number]
  /** The receiver expects this number next. The first confirmation of a connection answers the hello. */
  | readonly [kind: 'confirm', number: number]

/** An envelope as JSON, and the binary parts that JSON cannot carry. */
export interface Encoded {
  readonly text: string
  readonly binary: Buffer | undefined
  /** The size of both together. */
  readonly bytes: number
}

/** A frame ends with the first envelope that fills it to this size. */
export const fullFrameBytes = 64 * 1024
/** Every node accepts envelopes of this size, so nodes with different limits work together. */
export const maxEnvelopeBytes = 32 * 1024 * 1024
export const maxFrameBytes = maxEnvelopeBytes + 2 * fullFrameBytes

/** Copies everything, so the caller may change its value afterwards. Throws where `JSON.stringify` does. */
export const encode = (envelope: Envelope): Encoded => {
  const parts = detach(envelope)
  const text = JSON.stringify(parts === undefined ? envelope : { json: parts.json, places: parts.places })
  const binary = parts && Buffer.concat(parts.binaries)
  return { text, binary, bytes: Buffer.byteLength(text) + (binary?.length ?? 0) }
}

export const frameOf = (envelopes: readonly Encoded[]): Buffer => {
  // ASCII has the same bytes in Latin-1, which Node copies instead of encoding it.
  const isAscii = envelopes.every(({ text, bytes }) => text.length === bytes)
  const json = Buffer.from(`[${envelopes.map(({ text }) => text).join()}]\0`, isAscii ? 'latin1' : 'utf8')
  const binaries = envelopes.map(({ binary }) => binary).filter((binary) => binary !== undefined)
  return binaries.length === 0 ? json : Buffer.concat([json, ...binaries])
}

/** The envelopes of a frame, with `undefined` for each one of an unknown kind. Throws if the frame is invalid. */
export const envelopesIn = (frame: Buffer): (Envelope | undefined)[] => {
  const textBytes = frame.indexOf(0)
  const parsed: unknown = JSON.parse(frame.toString('utf8', 0, textBytes))
  if (!Array.isArray(parsed)) throw new Error('a frame must be a list of envelopes')
  let offset = textBytes + 1
  const nextBinary = (bytes: number): Buffer => {
    if (!isCount(bytes) || offset + bytes > frame.length) throw new Error('a binary part is missing')
    offset += bytes
    return frame.subarray(offset - bytes, offset)
  }
  return parsed.map((item) =>
    validate(Array.isArray(item) ? item : attach(item as { json: unknown; places: Place[] }, nextBinary)),
  )
}

const isBox = Array.isArray
const isText = (field: unknown): boolean => typeof field === 'string'
const isCount = (field: unknown): boolean => Number.isSafeInteger(field) && (field as number) >= 0
export const isEndpointId = (field: unknown): field is string => typeof field === 'string' && field.length <= 64

/** The fields that follow each kind. */
const fields = new Map<unknown, readonly ((field: unknown) => boolean)[]>(
  Object.entries({
    message: [isText, isBox],
    request: [isCount, isText, isBox, isCount],
    stream: [isCount, isText, isBox],
    next: [isCount, isBox],
    complete: [isCount],
    error: [isCount, isText, isText],
    cancel: [isCount],
    reset: [isCount],
    hello: [isEndpointId, isEndpointId, isCount, isText, isCount],
    skip: [isCount, isCount],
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
