import type { Browser, BrowserContextOptions, Page } from 'playwright-core'
import { startBrowser } from '../../../test/support/browser.js'
import { reservePorts } from '../../../test/support/ports.js'
import { type RunningProcess, startProcess } from '../../../test/support/processes.js'

type Visit = (path: string, options?: BrowserContextOptions) => Promise<Page>

export const phone: BrowserContextOptions = { viewport: { width: 360, height: 740 }, isMobile: true, hasTouch: true }

const isMounted = (): boolean => '__vue_app__' in document.querySelector('#app')!

/**
 * Serves the built site for the calling test file, and returns a function that opens a page. A test fails if a page
 * throws, logs an error (such as a missing file) or makes a request to another host.
 */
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
    // Disable compression, or the server would recompress every file on every visit at Brotli's slowest level.
    await page.setExtraHTTPHeaders({ 'Accept-Encoding': 'identity' })
    page.on('pageerror', ({ message }) => complaints.push(message))
    page.on('console', (message) => {
      if (message.type() === 'error') complaints.push(message.text())
    })
    page.on('request', (request) => {
      if (!request.url().startsWith(origin) && !request.url().startsWith('data:')) complaints.push(request.url())
    })
    await page.goto(path, { waitUntil: 'networkidle' })
    // The page ignores key presses and clicks until Vue has mounted.
    if (options.javaScriptEnabled !== false) await page.waitForFunction(isMounted)
    return page
  }
}
