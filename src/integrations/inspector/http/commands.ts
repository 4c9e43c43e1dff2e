import type { IncomingMessage } from 'node:http'
import { GossipError, UnknownKeyError, ValueError } from '../../../index.js'
import { show } from '../../../lib/show.js'
import { permits } from '../../feed/maps.js'
import type { InspectedMap, InspectorOptions } from '../options.js'

/** A request that the client has to change or to repeat. */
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

/** The values of a node, or a shared map. */
type Values = Pick<InspectedMap['from'], 'set' | 'delete'>

/** Writes the JSON in the body of a PUT request, or deletes the key. `?ttlMs=` lets the value expire. */
export const write = async (values: Values, key: string, request: IncomingMessage, url: URL): Promise<void> => {
  const ttlMs = url.searchParams.get('ttlMs')
  const expiry = ttlMs === null ? undefined : { ttlMs: Number(ttlMs) }
  try {
    if (request.method === 'DELETE') values.delete(key as never)
    else values.set(key as never, parse(await textOf(request)) as never, expiry)
  } catch (cause) {
    const isRefused = cause instanceof ValueError || cause instanceof UnknownKeyError
    throw isRefused ? new RequestError(400, cause.message) : cause
  }
}

/** Returns the shared map if a request may change this key of it now. */
export const writableMap = (maps: InspectorOptions['maps'] = {}, name: string, key: string): InspectedMap['from'] => {
  const map = Object.hasOwn(maps, name) ? maps[name] : undefined
  if (map === undefined) {
    const known = Object.keys(maps).map(show).join(', ') || 'none'
    throw new RequestError(404, `the option "maps" of the inspector has no map ${show(name)}; it has ${known}`)
  }
  const { from, keys } = map
  if (!permits(keys, key)) {
    throw new RequestError(403, `the option "maps.${name}.keys" of the inspector excludes ${show(key)}`)
  }
  // The write would lose against an entry with a later time that this node has not received yet.
  if (!from.isReady) throw new RequestError(503, `the shared map ${show(name)} is not ready here; ask another node`)
  return from
}

/** Waits until the peers hold the writes of a map, and returns their number. */
export const holdersOf = (map: InspectedMap['from']): Promise<number> =>
  map.replicated().catch((cause: unknown) => {
    if (!(cause instanceof GossipError)) throw cause
    throw new RequestError(504, `${cause.message}; the write is not undone, and may still spread`)
  })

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
