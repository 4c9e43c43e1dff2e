import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Registry } from 'prom-client'
import { type Observable, takeUntil } from 'rxjs'
import { clusterFeed, type Gossip } from '../../../index.js'
import type { History } from '../history/history.js'
import type { InspectorOptions } from '../options.js'
import { type Access, authorize } from './access.js'
import { holdersOf, RequestError, writableMap, write } from './commands.js'
import { sendDashboard } from './dashboard.js'
import { sendEvents } from './event-stream.js'
import { messageOf } from '../../../lib/show.js'

/** The state that all routes share. */
export interface Inspected {
  readonly gossip: Gossip
  readonly registry: Registry
  readonly token: string | undefined
  readonly maps: InspectorOptions['maps']
  readonly history: History
  /** Ends the open event streams. */
  readonly closing$: Observable<void>
}

interface Exchange extends Inspected {
  readonly request: IncomingMessage
  readonly response: ServerResponse
  readonly url: URL
  /** The variable parts of the path. */
  readonly parts: readonly string[]
}

type Handler = (exchange: Exchange) => void | Promise<void>

const page: Handler = ({ response, parts: [file = ''] }) => sendDashboard(response, file || 'index.html')

const live: Handler = ({ gossip, response }) => sendJson(response, 200, { status: gossip.status.kind })

const ready: Handler = ({ gossip: { status }, response }) =>
  sendJson(response, status.kind === 'ready' ? 200 : 503, { status: status.kind })

const metrics: Handler = async ({ registry, response }) => {
  const text = await registry.metrics()
  response.writeHead(200, { 'content-type': registry.contentType }).end(text)
}

const events: Handler = ({ gossip, maps, closing$, response }) =>
  sendEvents(response, clusterFeed(gossip, { keys: 'all', maps, endsAt: 'stopped' }).pipe(takeUntil(closing$)))

const writeValue: Handler = async ({ gossip, request, response, url, parts: [key = ''] }) => {
  await write(gossip, key, request, url)
  response.writeHead(204).end()
}

const writeToMap: Handler = async ({ maps, request, response, url, parts: [name = '', key = ''] }) => {
  const map = writableMap(maps, name, key)
  await write(map, key, request, url)
  sendJson(response, 200, { peers: await holdersOf(map) })
}

const leave: Handler = async ({ gossip, response }) => {
  await gossip.leave()
  response.writeHead(204, { connection: 'close' }).end()
}

const routes: readonly (readonly [path: RegExp, methods: readonly string[], needs: Access, Handler])[] = [
  [/^\/(|main\.js|style\.css)$/, ['GET'], 'read', page],
  [/^\/health\/live$/, ['GET'], 'none', live],
  [/^\/health\/ready$/, ['GET'], 'none', ready],
  [/^\/metrics$/, ['GET'], 'read', metrics],
  [/^\/events$/, ['GET'], 'read', events],
  [/^\/history$/, ['GET'], 'read', ({ history, response }) => sendEvents(response, history.messages$)],
  [/^\/values\/([^/]+)$/, ['PUT', 'DELETE'], 'write', writeValue],
  [/^\/maps\/([^/]+)\/([^/]+)$/, ['PUT', 'DELETE'], 'write', writeToMap],
  [/^\/leave$/, ['POST'], 'write', leave],
]

/** Answers a request. Errors of the client get one sentence as JSON: `{ "error": "..." }`. */
export const answer = async (
  inspected: Inspected,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> => {
  response.setHeader('cache-control', 'no-store')
  try {
    const url = new URL(request.url ?? '/', 'http://inspector')
    const route = routes.find(([path]) => path.test(url.pathname))
    if (route === undefined) throw new RequestError(404, `there is nothing at ${url.pathname}`)
    const [path, methods, needs, handle] = route
    // Node leaves out the body of an answer to HEAD.
    const method = request.method === 'HEAD' ? 'GET' : String(request.method)
    if (!methods.includes(method)) throw new RequestError(405, `use ${methods.join(' or ')}`)
    const parts = path.exec(url.pathname)?.slice(1).map(decode) ?? []
    authorize(needs, request, response, inspected.token)
    await handle({ ...inspected, request, response, url, parts })
  } catch (error) {
    const [status, message] =
      error instanceof RequestError ? [error.status, error.message] : [500, `the inspector failed: ${messageOf(error)}`]
    if (response.headersSent) response.destroy()
    else sendJson(response, status, { error: message })
  }
}

const decode = (text: string): string => {
  try {
    return decodeURIComponent(text)
  } catch {
    throw new RequestError(400, 'the key is not encoded as a part of a URL')
  }
}

const sendJson = (response: ServerResponse, status: number, body: object): void =>
  void response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body))
