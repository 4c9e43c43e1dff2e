import type { IncomingMessage } from 'node:http'
import type { Gossip } from '../../../index.js'
import { UnknownKeyError, ValueError } from '../../../lib/errors.js'

/** A request that the client has to change. */
export class RequestError extends Error {
  constructor(
    readonly status: number,
    message: string,
  ) {
    super(message)
  }
}

/** No value of a node is longer: the option `maxEntryBytes` is at most this. */
const maxValueBytes = 4 * 1024 * 1024

/** Publishes the JSON in the body of a request. `?ttlMs=` lets the value expire. */
export const setValue = async (gossip: Gossip, key: string, ttlMs: string | null, body: IncomingMessage) => {
  const value = parse(await textOf(body))
  orBadRequest(() => gossip.set(key, value as never, ttlMs === null ? undefined : { ttlMs: Number(ttlMs) }))
}

export const deleteValue = (gossip: Gossip, key: string): void => orBadRequest(() => gossip.delete(key))

/** Answers a write that the node refuses with status 400. */
const orBadRequest = (write: () => void): void => {
  try {
    write()
  } catch (cause) {
    if (cause instanceof ValueError || cause instanceof UnknownKeyError) throw new RequestError(400, cause.message)
    throw cause
  }
}

const parse = (text: string): unknown => {
  try {
    return JSON.parse(text)
  } catch {
    throw new RequestError(400, 'the body must be the value as JSON, for example 0.5 or "text"')
  }
}

const textOf = async (body: IncomingMessage): Promise<string> => {
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of body as AsyncIterable<Buffer>) {
    bytes += chunk.length
    if (bytes > maxValueBytes) throw new RequestError(413, `a value has at most ${maxValueBytes} bytes`)
    chunks.push(chunk)
  }
  return Buffer.concat(chunks).toString()
}
