import type { IncomingMessage } from 'node:http'
import { type Gossip, UnknownKeyError, ValueError } from '../../../index.js'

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
const longestValueBytes = 4 * 1024 * 1024

/** Publishes the JSON in the body of a request. `?ttlMs=` lets the value expire. */
export const setValue = async (gossip: Gossip, key: string, ttlMs: string | null, body: IncomingMessage) => {
  const value = parse(await textOf(body))
  explained(() => gossip.set(key, value as never, ttlMs === null ? undefined : { ttlMs: Number(ttlMs) }))
}

export const deleteValue = (gossip: Gossip, key: string): void => explained(() => gossip.delete(key))

/** What the node refuses is the fault of the request. */
const explained = (write: () => void): void => {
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
    if (bytes > longestValueBytes) throw new RequestError(413, `a value has at most ${longestValueBytes} bytes`)
    chunks.push(chunk)
  }
  return Buffer.concat(chunks).toString()
}
