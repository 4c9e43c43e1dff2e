import { types } from 'node:util'
import { copyJson } from '../../core/lib/json.js'
import { show } from '../../lib/show.js'
import type { MessageHeaders } from '../types.js'

/** A value and its headers, as they travel. JSON has no `undefined`, so the property is absent then. */
export interface Body {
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

/** Replaces each marker in parsed JSON with the next binary part. */
export const attach = (json: unknown, marker: unknown, nextPart: () => Buffer): unknown => {
  if (json === marker) return nextPart()
  if (typeof json !== 'object' || json === null) return json
  const parts = json as Record<string, unknown>
  for (const key of Object.keys(parts)) parts[key] = attach(parts[key], marker, nextPart)
  return parts
}

export const isHeaders = (headers: unknown): boolean =>
  Object.prototype.toString.call(headers) === '[object Object]' &&
  Object.values(headers as object).every((value) => typeof value === 'string')
