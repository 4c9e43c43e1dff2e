/**
 * The protocol between two endpoints. An envelope is a record in memory, and a list of its fields on the wire. The decoder is written
 * by hand, because it runs for every message and request.
 *
 * A later release may add kinds, and fields at the end of a list. This one skips both.
 */
import * as t from 'io-ts'
import { isCount } from '../../common/guards.js'
import type { MessageHeaders } from '../types.js'

/** A value and its headers, as they travel. JSON has no `undefined`, so the property is absent then. */
export interface Body {
  readonly value?: unknown
  readonly headers?: MessageHeaders | undefined
}

export interface MessageEnvelope {
  readonly kind: 'message' | 'broadcast'
  readonly topic: string
  readonly body: Body
}

/** A request has one response, and a stream any number of values. */
export type CallKind = 'request' | 'stream'

/** Starts a call. The ids of a caller ascend. */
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
  /** The caller of a stream sends `check`, and expects `running`. */
  | { readonly kind: 'cancel' | 'check'; readonly id: number }
  /** The sender has ended all its own calls to the receiver, and the receiver's calls up to this id. */
  | { readonly kind: 'reset'; readonly lastId: number }

/** The sender has dropped envelopes, or has broadcast without the receiver. The next envelope has this number. */
export interface Skip {
  readonly kind: 'skip'
  readonly number: number
  readonly messagesBefore: number
  readonly broadcastsBefore: number
}

/** Opens each connection. With the address, the receiver can reply before gossip lists the sender. */
export interface Hello {
  readonly kind: 'hello'
  /** The endpoint ids of the sender and the receiver. */
  readonly from: string
  readonly to: string
  readonly queueId: number
  readonly host: string
  readonly port: number
}

/** A cumulative acknowledgement: the receiver expects this sequence number next. The first ack of a connection answers the hello. */
export interface Ack {
  readonly kind: 'ack'
  readonly number: number
}

/** Messages and the envelopes of calls have sequence numbers. Both sides count them, so the numbers are not transmitted. */
export type Envelope = MessageEnvelope | CallEnvelope | Skip | Hello | Ack

/** An envelope of a later release has the kind `unknown`. */
export type ReceivedEnvelope = Envelope | { readonly kind: 'unknown' }

/** Every node accepts envelopes of this size, so nodes with different limits work together. */
export const maxEnvelopeBytes = 32 * 1024 * 1024

export const isMessage = (envelope: Envelope): envelope is MessageEnvelope =>
  envelope.kind === 'message' || envelope.kind === 'broadcast'

/** The form of an envelope on the wire. */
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
    case 'hello':
      return [envelope.kind, envelope.from, envelope.to, envelope.queueId, envelope.host, envelope.port]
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
      }
    case 'ack':
      return { kind, number: read(isCount) }
    default:
      return { kind: 'unknown' }
  }
}

/** Takes the fields after the kind, one with each call. Throws if the next field has another type. */
const readerOf = (fields: readonly unknown[]) => {
  let index = 0
  return <T>(isValid: (field: unknown) => field is T): T => {
    index += 1
    const field = fields[index]
    if (isValid(field)) return field
    throw new Error(`an envelope of the kind "${String(fields[0])}" has an invalid field`)
  }
}

export const isEndpointId = (field: unknown): field is string => t.string.is(field) && field.length <= 64

export const isHeaders = (headers: unknown): boolean =>
  Object.prototype.toString.call(headers) === '[object Object]' && Object.values(headers as object).every(t.string.is)

const isBody = (field: unknown): field is Body =>
  typeof field === 'object' && field !== null && (!('headers' in field) || isHeaders(field.headers))
