import { attach, detach, type Place } from './binaries.js'

/** The version of the protocol for messages. */
export const version = 1

/** The first envelope of each connection. */
export type Hello = readonly [
  kind: 'hello',
  version: number,
  name: string,
  /** The `Endpoint` of the sender, so that the receiver can reply before gossip has spread it. */
  from: unknown,
  /** The run that the sender expects. Another process may have the port by now. */
  to: string,
  /** The sender numbers its connections. */
  connection: number,
]

/** What one application sends to another. */
export type Content =
  | readonly [kind: 'message', topic: string, value: unknown]
  | readonly [kind: 'question', topic: string, value: unknown, id: string, timeoutMs: number]
  | readonly [kind: 'answer', id: string, value: unknown]
  | readonly [kind: 'refusal', id: string, why: string]

/** The receiver counts what has arrived since its last confirmation. It repeats the hello, so a recording fits no other connection. */
type Confirmation = readonly [kind: 'confirm', run: string, connection: number, messages: number]

export type Envelope = Hello | Content | Confirmation

/** An envelope as JSON, and the binary parts that JSON cannot carry. */
export interface Encoded {
  readonly text: string
  readonly binary: Buffer | undefined
  /** The size of both together. */
  readonly bytes: number
}

/** Copies everything, so the caller may change its value afterwards. Throws where `JSON.stringify` does. */
export const encode = (envelope: Envelope): Encoded => {
  const parts = detach(envelope)
  const text = JSON.stringify(parts === undefined ? envelope : { json: parts.json, places: parts.places })
  const binary = parts && Buffer.concat(parts.binaries)
  return { text, binary, bytes: Buffer.byteLength(text) + (binary?.length ?? 0) }
}

/** Checks the parsed text of an envelope. `nextBinary` supplies its binary parts in order. */
export const decode = (parsed: unknown, nextBinary: (bytes: number) => Buffer): Envelope => {
  const envelope = Array.isArray(parsed) ? parsed : attach(parsed as { json: unknown; places: Place[] }, nextBinary)
  if (Array.isArray(envelope) && isValid(envelope)) return envelope as unknown as Envelope
  throw new Error('a message that this version does not know')
}

type Check = (field: unknown) => boolean

const anything: Check = () => true
const text: Check = (field) => typeof field === 'string'
const id: Check = (field) => typeof field === 'string' && field.length <= 64
const count: Check = (field) => Number.isSafeInteger(field) && (field as number) >= 0

/** The fields that follow each kind. */
const fields = new Map<unknown, readonly Check[]>([
  ['hello', [count, text, anything, text, count]],
  ['message', [text, anything]],
  ['question', [text, anything, id, count]],
  ['answer', [id, anything]],
  ['refusal', [id, text]],
  ['confirm', [text, count, count]],
])

const isValid = (envelope: readonly unknown[]): boolean =>
  fields.get(envelope[0])?.every((check, i) => check(envelope[i + 1])) ?? false
