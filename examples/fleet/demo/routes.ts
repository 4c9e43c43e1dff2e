import { request as httpRequest } from 'node:http'
import { pipeline } from 'node:stream'
import { type RequestHandler, Router } from 'express'
import { isAllowed } from './actions.js'
import type { WorkerProcess } from './processes.js'

/** Rejects requests from other sites, including those that point their own domain at 127.0.0.1 (DNS rebinding). */
export const sameOriginOnly: RequestHandler = ({ headers: { host = '', origin } }, response, next) => {
  const isLoopback = /^(127\.0\.0\.1|localhost)(:\d+)?$/.test(host)
  response.set('content-security-policy', "frame-ancestors 'none'")
  if (isLoopback && (origin === undefined || origin === `http://${host}`)) next()
  else response.status(403).send('The demo only accepts requests from its own page at 127.0.0.1 or localhost.')
}

export const controls = (workers: WorkerProcess[]) =>
  Router()
    .get('/', (_request, response) => {
      response.json(workers.map(({ name, state }) => ({ name, state })))
    })
    .post('/:name/:action', async ({ params: { name, action } }, response) => {
      const worker = workers.find((candidate) => candidate.name === name)
      if (!worker) return response.sendStatus(404)
      if (!isAllowed(worker.state, action)) return response.sendStatus(409)
      await worker[action]()
      return response.sendStatus(204)
    })

/** Forwards requests to `url`, standing in for the `ng serve` proxy or a load balancer. */
export const proxyTo =
  (url: string): RequestHandler =>
  (request, response) => {
    const upstream = httpRequest(url, { path: request.url, method: request.method, agent: false }, (reply) => {
      pipeline(reply, response.writeHead(reply.statusCode!, reply.headers), () => {})
    })
    upstream.on('error', () => response.destroy()).end()
  }
