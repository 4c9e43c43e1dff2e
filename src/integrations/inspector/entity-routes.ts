/** The routes for entities and their dead letters. Types and ids are query parameters, because a path cannot contain `..`. */
import type { ServerResponse } from 'node:http'
import { pageSize, summaryPages } from '../../features/entities/inspection/dead-letter-listing.js'
import { type OpenType, registryOf } from '../../features/entities/inspection/registry.js'
import { type Gossip, GossipError } from '../../gossip/index.js'
import { show } from '../../lib/show.js'
import { HttpError } from './access.js'
import { sendJson, urlOf } from './http.js'

type EntityHandler = (inspected: { readonly gossip: Gossip }, response: ServerResponse, key: string) => Promise<void>

export const entity: EntityHandler = async ({ gossip }, response) => {
  const { lookUp } = requestedType(gossip, response)
  const id = urlOf(response.req).searchParams.get('id') ?? ''
  await lookUp
    .report$(id)
    .forEach((report) => sendJson(response, 200, report))
    .catch(failWith(400))
}

/** Sends only the first page, because a database may hold any number of dead letters. */
export const deadLetterList: EntityHandler = async ({ gossip }, response) => {
  const { deadLetters } = requestedType(gossip, response)
  for await (const page of summaryPages(deadLetters.list(pageSize + 1))) {
    sendJson(response, 'error' in page ? 503 : 200, page)
    return
  }
}

export const deadLetter: EntityHandler = async ({ gossip }, response, key) => {
  const { deadLetters } = requestedType(gossip, response)
  if (response.req.method === 'DELETE') return confirm(deadLetters.discard(key), response, key)
  const letter = await deadLetters.find(key).catch(failWith(503))
  if (letter === undefined) throw new HttpError(404, `there is no dead letter ${show(key)}`)
  sendJson(response, 200, letter)
}

export const retryDeadLetter: EntityHandler = ({ gossip }, response, key) => {
  const { deadLetters } = requestedType(gossip, response)
  return confirm(deadLetters.retry(key), response, key)
}

const confirm = async (change: Promise<boolean>, response: ServerResponse, key: string): Promise<void> => {
  const isChanged = await change.catch(failWith(503))
  if (!isChanged) throw new HttpError(404, `there is no dead letter ${show(key)}, or another call is retrying it`)
  response.writeHead(204).end()
}

const requestedType = (gossip: Gossip, { req }: ServerResponse): OpenType => {
  const { openTypes } = registryOf(gossip)
  const type = urlOf(req).searchParams.get('type') ?? ''
  const found = openTypes.get(type)
  if (found !== undefined) return found
  const known = [...openTypes.keys()].map(show).join(', ') || 'none'
  throw new HttpError(404, `this node has no entities of the type ${show(type)}; it has ${known}`)
}

const failWith =
  (status: number) =>
  (cause: unknown): never => {
    throw cause instanceof GossipError ? new HttpError(status, cause.message) : cause
  }
