/**
 * The protocol between two endpoints. Envelopes are objects in memory and arrays of fields on the wire. The decoder is
 * handwritten because it runs on every message and request.
 *
 * Newer releases may add kinds or trailing fields, so we ignore any we don't recognize.
 */
import * as t from 'io-ts'
import { isCount } from '../../common/guards.js'
import type { MessageHeaders } from '../types.js'

/** A value and its headers in wire form. JSON can't represent `undefined`, so in that case `value` is omitted. */
export interface Body {
  readonly value?: unknown
  readonly headers?: MessageHeaders | undefined
}

export interface MessageEnvelope {
  readonly kind: 'message' | 'broadcast'
  readonly topic: string
  readonly body: Body
}

/** A request has one response, while a stream can have any number of values. */
export type CallKind = 'request' | 'stream'

/** Starts a call. Each caller uses increasing IDs. */
export interface CallStart {
  readonly kind: CallKind
  readonly id: number
  readonly topic: string
  readonly body: Body
  /** `undefined` for a stream. */
  readonly timeoutMs: number | undefined
}

/** Ends a call with an error. The body holds its cause. */
export interface ErrorReply {
  readonly kind: 'error'
  readonly id: number
  readonly code: string
  readonly detail: string
  readonly hasRun: boolean
  readonly body: Body
}

/** What a handler sends to its caller. `next` also ends a request. */
export type Reply =
  | { readonly kind: 'next'; readonly id: number; readonly body: Body }
  | { readonly kind: 'complete' | 'running'; readonly id: number }
  | ErrorReply

export type CallEnvelope =
  | CallStart
  | Reply
  /** A stream's caller periodically sends `check` and expects `running` in reply. */
  | { readonly kind: 'cancel' | 'check'; readonly id: number }
  /** The sender has ended all its calls to the receiver, as well as the receiver's calls up to `lastId`. */
  | { readonly kind: 'reset'; readonly lastId: number }

/**
 * Tells the receiver to jump ahead to a later sequence number, because the sender dropped some envelopes or didn't
 * include this receiver in some broadcasts.
 */
export interface Skip {
  readonly kind: 'skip'
  readonly number: number
  readonly messagesBefore: number
  readonly broadcastsBefore: number
}

/**
 * The first envelope on a connection. It includes the sender's address, so the receiver can reply before hearing about
 * the sender through gossip.
 */
export interface Hello {
  readonly kind: 'hello'
  /** The sender's and receiver's endpoint IDs. */
  readonly from: string
  readonly to: string
  readonly queueId: number
  readonly host: string
  readonly port: number
  /** Whether the receiver may delay the acks of sparse calls. The sender then asks for an ack when it needs one. */
  readonly acceptsLateAcks?: boolean
}

/** A cumulative ack carrying the next expected sequence number. A connection's first ack is the reply to `hello`. */
export interface Ack {
  readonly kind: 'ack'
  readonly number: number
}

/** Messages and call envelopes have implicit sequence numbers, which both sides track by counting. */
export type Envelope = MessageEnvelope | CallEnvelope | Skip | Hello | Ack

/** Envelope kinds from newer releases are decoded as `unknown`. */
export type ReceivedEnvelope = Envelope | { readonly kind: 'unknown' }

/** Every node accepts envelopes up to this size, so nodes with different limits can work together. */
export const maxEnvelopeBytes = 32 * 1024 * 1024

export const isMessage = (envelope: Envelope): envelope is MessageEnvelope =>
  envelope.kind === 'message' || envelope.kind === 'broadcast'

/** Converts an envelope to its wire form. */
export const toFields = (envelope: Envelope): readonly unknown[] => {
  switch (envelope.kind) {
    case 'message':
    case 'broadcast':
      return [envelope.kind, envelope.topic, envelope.body]
    case 'request':
      return [envelope.kind, envelope.id, envelope.topic, envelope.body, envelope.timeoutMs]
    case 'stream':
      return [envelope.kind, envelope.id, envelope.topic, envelope.body]
    case 'next':
      return [envelope.kind, envelope.id, envelope.body]
    case 'complete':
    case 'running':
    case 'cancel':
    case 'check':
      return [envelope.kind, envelope.id]
    case 'error':
      return [envelope.kind, envelope.id, envelope.code, envelope.detail, envelope.hasRun, envelope.body]
    case 'reset':
      return [envelope.kind, envelope.lastId]
    case 'skip':
      return [envelope.kind, envelope.number, envelope.messagesBefore, envelope.broadcastsBefore]
    case 'hello': {
      const { kind, from, to, queueId, host, port, acceptsLateAcks } = envelope
      return [kind, from, to, queueId, host, port, ...(acceptsLateAcks === true ? [true] : [])]
    }
    case 'ack':
      return [envelope.kind, envelope.number]
  }
}

/** The reverse of `toFields`. Throws if a field is invalid. */
export const fromFields = (fields: unknown): ReceivedEnvelope => {
  if (!Array.isArray(fields)) throw new Error('an envelope must be a list')
  const kind = fields[0] as Envelope['kind']
  const read = readerOf(fields)
  switch (kind) {
    case 'message':
    case 'broadcast':
      return { kind, topic: read(t.string.is), body: read(isBody) }
    case 'request':
      return { kind, id: read(isCount), topic: read(t.string.is), body: read(isBody), timeoutMs: read(isCount) }
    case 'stream':
      return { kind, id: read(isCount), topic: read(t.string.is), body: read(isBody), timeoutMs: undefined }
    case 'next':
      return { kind, id: read(isCount), body: read(isBody) }
    case 'complete':
    case 'running':
    case 'cancel':
    case 'check':
      return { kind, id: read(isCount) }
    case 'error':
      return {
        kind,
        id: read(isCount),
        code: read(t.string.is),
        detail: read(t.string.is),
        hasRun: read(t.boolean.is),
        body: read(isBody),
      }
    case 'reset':
      return { kind, lastId: read(isCount) }
    case 'skip':
      return { kind, number: read(isCount), messagesBefore: read(isCount), broadcastsBefore: read(isCount) }
    case 'hello':
      return {
        kind,
        from: read(isEndpointId),
        to: read(isEndpointId),
        queueId: read(isCount),
        host: read(t.string.is),
        port: read(isCount),
        ...(fields[6] === true && { acceptsLateAcks: true }),
      }
    case 'ack':
      return { kind, number: read(isCount) }
    default:
      return { kind: 'unknown' }
  }
}

/** Returns a function that reads the fields after the kind one by one, throwing if a field has the wrong type. */
const readerOf = (fields: readonly unknown[]) => {
  let index = 0
  return <T>(isValid: (field: unknown) => field is T): T => {
    index += 1
    const field = fields[index]
    if (isValid(field)) return field
    throw new Error(`an envelope of kind "${String(fields[0])}" has an invalid field`)
  }
}

export const isEndpointId = (field: unknown): field is string => t.string.is(field) && field.length <= 64

export const isHeaders = (headers: unknown): boolean =>
  Object.prototype.toString.call(headers) === '[object Object]' && Object.values(headers as object).every(t.string.is)

const isBody = (field: unknown): field is Body =>
  typeof field === 'object' && field !== null && (!('headers' in field) || isHeaders(field.headers))
