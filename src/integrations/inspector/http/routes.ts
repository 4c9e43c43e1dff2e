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

interface Route {
  readonly method: 'GET' | 'POST' | 'PUT' | 'DELETE'
  readonly path: RegExp
  readonly needs: Access
  readonly answer: (inspected: Inspected, exchange: Exchange) => void | Promise<void>
}

interface Exchange {
  readonly request: IncomingMessage
  readonly response: ServerResponse
  readonly url: URL
  /** The variable parts of the path. */
  readonly parts: readonly string[]
}

const routes: readonly Route[] = [
  {
    method: 'GET',
    path: /^\/(|main\.js|style\.css)$/,
    needs: 'read',
    answer: (_, { response, parts: [file = ''] }) => sendDashboard(response, file || 'index.html'),
  },
  {
    method: 'GET',
    path: /^\/health\/live$/,
    needs: 'none',
    answer: ({ gossip }, { response }) => sendJson(response, 200, { status: gossip.status.kind }),
  },
  {
    method: 'GET',
    path: /^\/health\/ready$/,
    needs: 'none',
    answer: ({ gossip }, { response }) => {
      const { kind } = gossip.status
      sendJson(response, kind === 'ready' ? 200 : 503, { status: kind })
    },
  },
  {
    method: 'GET',
    path: /^\/metrics$/,
    needs: 'read',
    answer: async ({ registry }, { response }) => {
      const text = await registry.metrics()
      response.writeHead(200, { 'content-type': registry.contentType }).end(text)
    },
  },
  {
    method: 'GET',
    path: /^\/events$/,
    needs: 'read',
    answer: ({ gossip, maps, closing$ }, { response }) =>
      sendEvents(response, clusterFeed(gossip, { keys: 'all', maps, endsAt: 'stopped' }).pipe(takeUntil(closing$))),
  },
  {
    method: 'GET',
    path: /^\/history$/,
    needs: 'read',
    answer: ({ history }, { response }) => sendEvents(response, history.messages$),
  },
  ...(['PUT', 'DELETE'] as const).flatMap((method): Route[] => [
    {
      method,
      path: /^\/values\/([^/]+)$/,
      needs: 'write',
      answer: async ({ gossip }, { request, response, url, parts: [key = ''] }) => {
        await write(gossip, key, request, url)
        response.writeHead(204).end()
      },
    },
    {
      method,
      path: /^\/maps\/([^/]+)\/([^/]+)$/,
      needs: 'write',
      answer: async ({ maps }, { request, response, url, parts: [name = '', key = ''] }) => {
        const map = writableMap(maps, name, key)
        await write(map, key, request, url)
        sendJson(response, 200, { peers: await holdersOf(map) })
      },
    },
  ]),
  {
    method: 'POST',
    path: /^\/leave$/,
    needs: 'write',
    answer: async ({ gossip }, { response }) => {
      await gossip.leave()
      response.writeHead(204, { connection: 'close' }).end()
    },
  },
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
    const { route, parts } = find(request.method, url.pathname)
    authorize(route.needs, request, response, inspected.token)
    await route.answer(inspected, { request, response, url, parts })
  } catch (error) {
    const [status, message] =
      error instanceof RequestError ? [error.status, error.message] : [500, `the inspector failed: ${messageOf(error)}`]
    if (response.headersSent) response.destroy()
    else sendJson(response, status, { error: message })
  }
}

const find = (
  method: string | undefined,
  path: string,
): { readonly route: Route; readonly parts: readonly string[] } => {
  const matching = routes.filter((route) => route.path.test(path))
  if (matching.length === 0) throw new RequestError(404, `there is nothing at ${path}`)
  // Node leaves out the body of an answer to HEAD.
  const route = matching.find((candidate) => candidate.method === (method === 'HEAD' ? 'GET' : method))
  if (route === undefined) throw new RequestError(405, `use ${matching.map((other) => other.method).join(' or ')}`)
  return { route, parts: route.path.exec(path)?.slice(1).map(decode) ?? [] }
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
