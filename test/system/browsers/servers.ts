// Serves the pages under test. Each reports its errors to us, because WebKit's driver can't listen for them.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { gunzipSync } from 'node:zlib'
import { buildSync } from 'esbuild'
import express, { type RequestHandler, Router } from 'express'
import { clusterFeed, type Gossip, sendEvents } from 'grapevine-rx'
import type { SharedMap } from 'grapevine-rx/shared-map'

const root = join(import.meta.dirname, '../../..')

/** Also reports `console.error`, because that's where Angular and Vue send the errors that they catch. */
const reporter = `{
  const report = (error) => {
    const request = new XMLHttpRequest()
    request.open('POST', location.origin + '/errors', false)
    request.send(String(error))
  }
  addEventListener('error', (event) => report(event.message ?? "couldn't load " + event.target.outerHTML), true)
  addEventListener('unhandledrejection', (event) => report(event.reason))
  addEventListener('securitypolicyviolation', (event) => report('violated ' + event.violatedDirective))
  console.error = (...parts) => report(parts.join(' '))
}`

const withReporter = (html: string): string => html.replace('<head>', '<head><script src="/reporter.js"></script>')

/** A server on loopback. */
export interface Site extends Disposable {
  readonly url: string
  /** Everything that its pages have reported. */
  readonly errors: readonly string[]
  /** Drops every connection, and answers 502 until `resume` is called. */
  interrupt(): void
  resume(): void
}

export const serve = async (routes: RequestHandler): Promise<Site> => {
  const errors: string[] = []
  let isDown = false
  const server = express()
    .get('/reporter.js', (_, response) => void response.type('js').send(reporter))
    .post('/errors', express.text(), ({ body }, response) => {
      errors.push(String(body))
      response.end()
    })
    .use((_, response, next) => (isDown ? void response.sendStatus(502) : next()))
    .use(routes)
    .listen(0, '127.0.0.1')
  await once(server, 'listening')
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    errors,
    interrupt: () => {
      isDown = true
      server.closeAllConnections()
    },
    resume: () => {
      isDown = false
    },
    [Symbol.dispose]: () => server.close().closeAllConnections(),
  }
}

/** An Angular app with a cookie login, whose feed holds the user's inbox. */
export const inboxApp = (gossip: Gossip, inboxes: SharedMap): RequestHandler => {
  const entryPoints = [join(root, 'test/integrations/angular/cookies-page.ts')]
  const script = buildSync({ entryPoints, bundle: true, write: false, target: 'es2022' }).outputFiles[0]!.text
  const page = withReporter('<!doctype html><head></head><app-inbox></app-inbox><script src="/main.js"></script>')
  return Router()
    .get('/', (_, response) => void response.send(page))
    .get('/main.js', (_, response) => void response.type('js').send(script))
    .post('/session', ({ query }, response) => void response.cookie('session', Object.keys(query).join()).end())
    .get('/feed', ({ headers }, response) => {
      const user = /\bsession=(\w+)/.exec(headers.cookie ?? '')?.[1]
      if (user === undefined) response.sendStatus(401)
      else sendEvents(response, clusterFeed(gossip, { maps: { inbox: { from: inboxes, keys: [user] } } }))
    })
}

/** Forwards every request to an inspector. */
export const proxyTo =
  (inspectorUrl: string): RequestHandler =>
  ({ url, headers }, response) => {
    const forwarded = request(new URL(url, inspectorUrl), { headers }, (answer) => {
      const { 'content-encoding': encoding, 'content-length': _, ...others } = answer.headers
      if (others['content-type']?.startsWith('text/html') !== true) {
        answer.pipe(response.writeHead(answer.statusCode!, answer.headers))
        return
      }
      void buffer(answer).then((body) => {
        const html = String(encoding === 'gzip' ? gunzipSync(body) : body)
        response.writeHead(answer.statusCode!, others).end(withReporter(html))
      })
    })
    forwarded.on('error', () => response.destroy()).end()
    response.on('close', () => forwarded.destroy())
  }

/** The site that `npm run build:site` built. */
export const builtSite = (): RequestHandler => {
  const folder = join(root, 'docs/site/.vitepress/dist')
  const page = withReporter(readFileSync(join(folder, 'index.html'), 'utf8'))
  return Router()
    .get('/', (_, response) => void response.send(page))
    .use(express.static(folder, { dotfiles: 'allow' }))
}
