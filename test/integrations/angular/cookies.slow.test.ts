import { once } from 'node:events'
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { buildSync } from 'esbuild'
import { clusterFeed, createGossip, type Gossip, sendEvents } from 'grapevine-rx'
import { createSharedMap, type SharedMap } from 'grapevine-rx/shared-map'
import type { Browser, Page } from 'playwright-core'
import { startBrowser } from '../../support/browser.js'
import { until } from '../../support/polling.js'

jest.setTimeout(120_000)

let browser: Browser
let gossip: Gossip
let inboxes: SharedMap
let server: Server
let script: string
/** The user of each request for a feed. */
let requests: (string | undefined)[]

const html = { 'content-type': 'text/html' }

/** The ways in which a feed can turn away a browser that isn't logged in, by path. */
const refusals: Record<string, (response: ServerResponse) => unknown> = {
  '/feed': (response) => response.writeHead(401).end(),
  '/basic': (response) => response.writeHead(401, { 'www-authenticate': 'Basic' }).end(),
  '/form': (response) => response.writeHead(200, html).end('<form>'),
  '/redirect': (response) => response.writeHead(302, { location: '/login' }).end(),
  '/proxy': (response) => response.writeHead(302, { location: `${urlOn('localhost')}login` }).end(),
}

const answer = ({ url, headers }: IncomingMessage, response: ServerResponse): void => {
  const { pathname, search } = new URL(url!, 'http://mail')
  const refuse = refusals[pathname]
  if (refuse !== undefined) {
    const user = /^session=(\w+)$/.exec(headers.cookie ?? '')?.[1]
    requests.push(user)
    if (user === undefined) refuse(response)
    else sendEvents(response, clusterFeed(gossip, { maps: { inbox: { from: inboxes, keys: [user] } } }))
  } else if (pathname === '/session') response.setHeader('set-cookie', `session=${search.slice(1)}; HttpOnly`).end()
  else if (pathname === '/main.js') response.end(script)
  else response.writeHead(200, html).end('<app-inbox></app-inbox><script src="/main.js"></script>')
}

const urlOn = (host: string): string => `http://${host}:${(server.address() as AddressInfo).port}/`

beforeAll(async () => {
  const entryPoints = [join(__dirname, 'cookies-page.ts')]
  script = buildSync({ entryPoints, bundle: true, write: false }).outputFiles[0]!.text
  gossip = createGossip({ cluster: 'mail' })
  inboxes = createSharedMap(gossip, 'inboxes')
  await gossip.start()
  await inboxes.ready()
  server = createServer(answer)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  browser = await startBrowser()
})
beforeEach(() => {
  requests = []
  for (const name of ['ada', 'bob']) inboxes.set(name, `a letter for ${name}`)
})
afterEach(() => Promise.all(browser.contexts().map((context) => context.close())))
afterAll(async () => {
  await browser.close()
  server.close().closeAllConnections()
  await gossip.stop()
})

/** Opens the page in a browser that has Ada's cookie. */
const openAsAda = async (query: string): Promise<Page> => {
  const page = await browser.newPage()
  await page.context().addCookies([{ name: 'session', value: 'ada', url: urlOn('127.0.0.1') }])
  await page.goto(`${urlOn('127.0.0.1')}?${query}`)
  return page
}

const press = (page: Page, name: string): Promise<void> => page.getByRole('button', { name }).click()

test('with "user", Bob sees only his own inbox after Ada logs out and he logs in', async () => {
  const page = await openAsAda('user')
  await press(page, 'Log in as ada')
  await page.getByText('ada is open: a letter for ada').waitFor()
  await press(page, 'Log out')
  await page.getByText('nobody is denied: nothing').waitFor()
  await press(page, 'Log in as bob')
  await page.getByText('bob is open: a letter for bob').waitFor()
  for (const name of ['ada', 'bob']) inboxes.set(name, `news for ${name}`)
  await page.getByText(/bob is open: news for bob$/).waitFor()
  expect(await page.getByRole('alert').count()).toBe(0)
})

test.each(Object.keys(refusals))('without "user", %s gets no cookie, and one error names the option', async (url) => {
  const page = await openAsAda(`url=${url}`)
  await until(() => requests.length > 0)
  expect(requests[0]).toBeUndefined()
  await press(page, 'Log out')
  await press(page, 'Log in as bob')
  await page.getByText(/bob is (denied|lost): nothing/).waitFor()
  // Following a redirect takes two requests, so this waits for the end of a second attempt.
  await until(() => requests.length > 4)
  expect(new Set(requests)).toEqual(new Set([undefined]))
  expect(await page.getByRole('alert').allInnerTexts()).toEqual([expect.stringMatching(/no cookies.*"user"/)])
})
