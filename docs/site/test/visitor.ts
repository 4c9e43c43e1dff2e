import type { Browser, BrowserContextOptions, Page } from 'playwright-core'
import { startBrowser } from '../../../test/support/browser.js'
import { reservePorts } from '../../../test/support/ports.js'
import { type RunningProcess, startProcess } from '../../../test/support/processes.js'

type Visit = (path: string, options?: BrowserContextOptions) => Promise<Page>

export const phone: BrowserContextOptions = { viewport: { width: 360, height: 740 }, isMobile: true, hasTouch: true }

const isMounted = (): boolean => '__vue_app__' in document.querySelector('#app')!

/** Serves the built site to the tests of a file. A test fails if a page throws, misses a file or asks another host. */
export const useSite = (): Visit => {
  let server: RunningProcess
  let browser: Browser
  let origin: string
  let complaints: string[] = []

  beforeAll(async () => {
    const port = await reservePorts()
    origin = `http://localhost:${port}`
    server = startProcess('node_modules/.bin/vitepress', ['preview', 'docs/site', '--port', `${port}`])
    await server.prints(origin)
    browser = await startBrowser()
  })

  afterEach(async () => {
    for (const context of browser.contexts()) await context.close()
    const found = complaints
    complaints = []
    expect(found).toEqual([])
  })

  afterAll(async () => {
    server.kill()
    await browser.close()
  })

  return async (path, options = {}) => {
    const page = await browser.newPage({ viewport: { width: 1360, height: 900 }, baseURL: origin, ...options })
    page.setDefaultTimeout(60_000)
    // The server would compress each file again for each visit, with Brotli at its slowest level.
    await page.setExtraHTTPHeaders({ 'Accept-Encoding': 'identity' })
    page.on('pageerror', ({ message }) => complaints.push(message))
    page.on('console', (message) => {
      if (message.type() === 'error') complaints.push(message.text())
    })
    page.on('request', (request) => {
      if (!request.url().startsWith(origin) && !request.url().startsWith('data:')) complaints.push(request.url())
    })
    await page.goto(path, { waitUntil: 'networkidle' })
    // A page ignores keys and clicks until Vue has mounted it.
    if (options.javaScriptEnabled !== false) await page.waitForFunction(isMounted)
    return page
  }
}
