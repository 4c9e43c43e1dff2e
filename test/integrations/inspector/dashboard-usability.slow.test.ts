import { join } from 'node:path'
import { execaSync } from 'execa'
import type { Browser, Page } from 'playwright-core'
import { createJobs } from '../../../src/features/jobs/index.js'
import { createGossip } from '../../../src/gossip/index.js'
import { inspect } from '../../../src/integrations/inspector/index.js'
import { SimulatedCluster } from '../../../src/tools/testing/index.js'
import { startBrowser } from '../../support/browser.js'
import { isPackageBuilt } from '../../support/ci.js'

jest.setTimeout(120_000)

let browser: Browser
beforeAll(async () => {
  if (!isPackageBuilt) execaSync(process.execPath, [join(__dirname, '../../../scripts/build-dashboard.mjs')])
  browser = await startBrowser()
}, 300_000)
afterAll(() => browser.close())

let timer: NodeJS.Timeout | undefined
let errors: string[] = []
afterEach(async () => {
  clearInterval(timer)
  await Promise.all(browser.contexts().map((context) => context.close()))
  const found = errors
  errors = []
  expect(found).toEqual([])
})

const token = 'a-token-of-more-than-sixteen-letters'

const newPage = async (width = 1280): Promise<Page> => {
  const page = await browser.newPage({ viewport: { width, height: 800 } })
  page.on('pageerror', ({ message }) => errors.push(message))
  page.on('console', (message) => {
    if (message.type() === 'error' && !message.text().startsWith('Failed to load resource')) errors.push(message.text())
  })
  return page
}

const open = async (url: string, width?: number): Promise<Page> => {
  const page = await newPage(width)
  await page.goto(url)
  await untilStatus(page, /^\s*Live\s*$/)
  return page
}

const untilStatus = (page: Page, hasText: string | RegExp): Promise<void> =>
  page.getByRole('status').filter({ hasText }).waitFor()

/** Runs a simulated cluster in real time. Clearing `timer` freezes it, and leaves its inspector's connections open. */
const run = (cluster: SimulatedCluster): void => {
  timer = setInterval(() => cluster.advanceBy(100), 100)
}

const looksStale = async (page: Page): Promise<boolean> =>
  (await page.evaluate("getComputedStyle(document.querySelector('main')).opacity")) !== '1'

test('a visitor who mistypes the token and cancels learns how to log in, and reaches the linked page', async () => {
  await using ada = createGossip({ cluster: 'dashboard', name: 'ada' })
  await ada.start()
  await using inspector = await inspect(ada, { token })
  const page = await newPage()
  // Answer the browser's own prompt, as the visitor would. `undefined` cancels it.
  const passwords = ['mistyped', undefined, undefined, token]
  const session = await page.context().newCDPSession(page)
  session.on('Fetch.requestPaused', ({ requestId }) => void session.send('Fetch.continueRequest', { requestId }))
  session.on('Fetch.authRequired', ({ requestId }) => {
    const password = passwords.shift()
    void session.send('Fetch.continueWithAuth', {
      requestId,
      authChallengeResponse:
        password === undefined
          ? { response: 'CancelAuth' }
          : { response: 'ProvideCredentials', username: 'me', password },
    })
  })
  await session.send('Fetch.enable', { handleAuthRequests: true })

  const link = `${inspector.url}#node=ada&span=24h`
  await page.goto(link)
  for (let attempt = 0; attempt < 2; attempt++) {
    expect(await page.locator('body').innerText()).toMatch(/any username, and the inspector's token as the password/)
    expect(await page.getByText('rejected that token').count()).toBe(attempt === 0 ? 1 : 0)
    await Promise.all([page.waitForEvent('load'), page.getByText('Try again').click()])
  }
  await untilStatus(page, 'Live')
  expect([passwords, page.url()]).toEqual([[], link])
  await page.getByRole('heading', { name: 'ada' }).waitFor()
})

test.each([1280, 700, 360])(
  'at a width of %d px, long names, keys and errors stay inside their panels',
  async (width) => {
    const long = (word: string): string => `${word}_`.repeat(20).slice(0, 100)
    const cluster = new SimulatedCluster({ options: { cluster: long('cluster'), roles: [long('role').slice(0, 60)] } })
    const names = [1, 2].map(
      (n) => `orders_service_production_eu_west_1_worker_${n}_blue_deployment_canary${long('x')}`,
    )
    const nodes = names.map((name, i) => cluster.start(`host-${i}`, { options: { name } }))
    const jobs = createJobs(nodes[0]!)
    jobs.schedule(long('job'), '*/5 * * * * *', () => {
      throw new Error(long('error').repeat(4))
    })
    await using inspector = await inspect(nodes[0]!, { jobs })
    nodes[1]!.set(long('key').repeat(4), long('value').repeat(9), { ttlMs: 3_600_000 })
    await cluster.advanceByAsync(20_000)
    run(cluster)
    const page = await open(inspector.url, width)
    const overflowing = (): Promise<unknown> =>
      page.evaluate(`[document.documentElement, ...document.querySelectorAll('.panel, .scroll, th, td')]
      .filter((box) => box.scrollWidth > box.clientWidth + 1).map((box) => box.outerHTML.slice(0, 100))`)

    await page.locator('job-table').getByText('error_error').waitFor()
    expect(await overflowing()).toEqual([])
    // The status must not be squeezed into a column of letters either.
    expect((await page.locator('member-table td.ready').last().boundingBox())!.width).toBeGreaterThan(40)
    await page.locator('member-table').getByTitle(names[1]!).click()
    await page.locator('value-list').getByText('value_value').waitFor()
    expect(await overflowing()).toEqual([])
  },
)

test("the list of events doesn't cover the panels below it when the page scrolls", async () => {
  await using ada = createGossip({ cluster: 'dashboard' })
  await ada.start()
  await using inspector = await inspect(ada)
  const page = await open(inspector.url)
  await page.setViewportSize({ width: 1280, height: 400 })
  await page.evaluate('scrollTo(0, 10000)')
  const events = (await page.locator('event-list').boundingBox())!
  expect(events.y + events.height).toBeLessThan((await page.locator('key-owners').boundingBox())!.y)
})

test("a change at the end of a long value shows in the table, and the member's page has the whole value", async () => {
  await using ada = createGossip({ cluster: 'dashboard', name: 'ada', limits: { maxEntryBytes: 16_000 } })
  await ada.start()
  await using inspector = await inspect(ada)
  const huge = `${'a'.repeat(6000)}middle${'z'.repeat(6000)}`
  ada.set('huge', huge)
  ada.set('config', { pad: 'p'.repeat(520), version: 1 })
  const page = await open(inspector.url)
  await page.getByText('"version":1}').waitFor()
  ada.set('config', { pad: 'p'.repeat(520), version: 2 })
  await page.getByText('"version":2}').waitFor()

  await page.getByRole('link', { name: 'Show whole values' }).click()
  await page.getByText(`{"pad":"${'p'.repeat(520)}","version":2}`).waitFor()
  await page.getByRole('button', { name: 'Show the whole value' }).click()
  await page.getByText('amiddlez').waitFor()
  expect(await page.locator('value-list dd').last().innerText()).toContain(huge)
})

test('different values look different, and markup stays text', async () => {
  await using ada = createGossip({ cluster: 'dashboard', name: 'ada' })
  await ada.start()
  await using inspector = await inspect(ada)
  const values = [0.5, '0.5', 'a b', 'a\nb', 'a  b', '', '<img src=x>']
  values.forEach((value, i) => ada.set(`${i}`, value))
  const shown = ['0.5', '"0.5"', 'a b', '"a\\nb"', '"a  b"', '""', '<img src=x>']
  const page = await open(inspector.url)
  const textsOf = async (selector: string) => (await page.locator(selector).allInnerTexts()).map((text) => text.trim())

  expect(await textsOf('member-table code')).toEqual(shown.map((text, i) => `${i}: ${text}`))
  await page.locator('member-table').getByRole('link', { name: 'ada' }).click()
  await page.locator('value-list').waitFor()
  expect(await textsOf('value-list dd')).toEqual(shown)
  expect(await page.locator('img').count()).toBe(0)
})

test("a value doesn't run into its TTL or its button", async () => {
  await using ada = createGossip({ cluster: 'dashboard', name: 'ada', limits: { maxEntryBytes: 16_000 } })
  await ada.start()
  await using inspector = await inspect(ada)
  ada.set('slots', 4, { ttlMs: 7_230_000 })
  ada.set('text', 'a'.repeat(12_000), { ttlMs: 7_230_000 })
  const page = await open(inspector.url)
  expect(await page.locator('member-table code').first().innerText()).toBe('slots: 4 · 2 h left')
  await page.locator('member-table').getByRole('link', { name: 'ada' }).click()
  await page.locator('value-list').waitFor()
  expect(await page.locator('value-list dd').allInnerTexts()).toEqual([
    '4 · 2 h left',
    expect.stringMatching(/a Show the whole value · 2 h left$/),
  ])
})

test('a search ignores white space around its text', async () => {
  const cluster = new SimulatedCluster()
  const [ada, bob] = cluster.startMany(['ada', 'bob'])
  for (let i = 10; i < 30; i++) bob.set(`key-${i}`, i)
  cluster.runUntilSettled()
  await using inspector = await inspect(ada)
  run(cluster)
  const page = await open(inspector.url)
  await page.getByLabel('Search members').fill(' Bob ')
  await page.getByRole('row', { name: /^ada/ }).waitFor({ state: 'detached' })
  expect(await page.locator('member-table node-link').allInnerTexts()).toEqual([expect.stringContaining('bob')])

  await page.locator('member-table node-link a').click()
  await page.getByLabel('Search Published').fill(' KEY-17 ')
  await page.getByText('key-10').waitFor({ state: 'detached' })
  expect(await page.locator('value-list dt').allInnerTexts()).toEqual(['key-17'])
})

test("a chart's legend shows the current value in every time range", async () => {
  const cluster = new SimulatedCluster()
  const ada = cluster.start('ada')
  await using inspector = await inspect(ada)
  cluster.advanceBy(3000)
  cluster.start('bob')
  cluster.advanceBy(4000)
  const page = await open(inspector.url)
  expect(await page.locator('cluster-summary .figure').first().innerText()).toBe('2')
  for (const name of ['5 min', '1 h', '24 h']) {
    await page.getByRole('link', { name, exact: true }).click()
    await page.locator('nav [aria-current=true]', { hasText: name }).waitFor()
    expect(await page.locator('.legend li', { hasText: 'alive' }).innerText()).toMatch(/alive\s+2$/)
  }
})

test('after the node stops, the whole page looks stale, and says so even when scrolled down', async () => {
  await using ada = createGossip({ cluster: 'dashboard' })
  await ada.start()
  const page = await open((await inspect(ada)).url, 360)
  expect(await looksStale(page)).toBe(false)
  await page.evaluate('scrollTo(0, 10000)')
  await ada.stop()
  await untilStatus(page, /This node has stopped.*data from \d\d:\d\d:\d\d/)
  expect(await looksStale(page)).toBe(true)
  expect(await page.evaluate('scrollY')).toBeGreaterThan(200)
  expect((await page.getByRole('status').boundingBox())!.y).toBeGreaterThanOrEqual(0)
})

test('while the node is frozen, the page looks stale and its TTLs stand still, even after switching tabs', async () => {
  const cluster = new SimulatedCluster()
  const ada = cluster.start('ada')
  await using inspector = await inspect(ada)
  ada.set('lease', 1, { ttlMs: 100_000 })
  run(cluster)
  const page = await open(inspector.url)
  clearInterval(timer)
  await untilStatus(page, 'Not responding')
  expect(await looksStale(page)).toBe(true)
  const timeLeft = await page.locator('time-left').innerText()
  expect(timeLeft).toMatch(/^· \d+ s left$/)

  // A frozen process accepts connections but never answers. Playwright's pages are always visible, so we fake that too.
  await page.route('**/history*', () => {})
  for (const isHidden of [true, false]) {
    await page.evaluate(`Object.defineProperty(document, 'hidden', { value: ${isHidden}, configurable: true })
      document.dispatchEvent(new Event('visibilitychange'))`)
    await untilStatus(page, /Connecting.*data from/)
  }
  await page.locator('member-table').getByRole('link', { name: 'ada' }).click()
  expect(await page.locator('value-list time-left').innerText()).toBe(timeLeft)
  expect(await looksStale(page)).toBe(true)

  await page.unrouteAll()
  run(cluster)
  await untilStatus(page, 'Live')
  expect(await looksStale(page)).toBe(false)
})

test('after access is denied, the page shows no state and stops prompting for the token', async () => {
  await using ada = createGossip({ cluster: 'dashboard' })
  await ada.start()
  const first = await inspect(ada, { token })
  const page = await newPage()
  await page.clock.install()
  await page.goto(first.url.replace('//', `//me:${token}@`))
  await untilStatus(page, 'Live')
  await first.close()
  await using second = await inspect(ada, { token: `another-${token}`, port: Number(new URL(first.url).port) })
  await untilStatus(page, 'Access denied')
  await page.getByText(/rejected this login.*token as the password/s).waitFor()
  expect(await page.locator('main').count()).toBe(0)

  // Each request would open a prompt. Switch tabs, skip past several retries, and then mark the end with a request.
  const requests: string[] = []
  page.on('request', (request) => requests.push(new URL(request.url()).pathname))
  for (const isHidden of [true, false]) {
    await page.evaluate(`Object.defineProperty(document, 'hidden', { value: ${isHidden}, configurable: true })
      document.dispatchEvent(new Event('visibilitychange'))`)
    await page.clock.runFor(30_000)
  }
  await page.evaluate(`fetch('${second.url}health/live').then(({ status }) => status)`)
  expect(requests).toEqual(['/health/live'])
  await untilStatus(page, 'Access denied')
  expect(await page.locator('body').innerText()).not.toMatch(/Alive|data from|state at/)
})

test("the page shows no empty cluster while it waits for the feed's snapshot", async () => {
  const cluster = new SimulatedCluster()
  const ada = cluster.start('ada')
  for (let i = 0; i < 1500; i++) ada.set(`key-${i}`, i)
  await using inspector = await inspect(ada)
  const page = await newPage()
  // The history arrives immediately, but the snapshot's second part needs the simulation to run.
  await Promise.all([page.waitForResponse(/history/), page.goto(inspector.url)])
  await page.getByText("Loading the cluster's state").waitFor()
  expect(await page.locator('main').count()).toBe(0)
  run(cluster)
  await page.locator('cluster-summary div', { hasText: /Alive\s*1/ }).waitFor()
})

test('five windows are live at once, and a further one pauses the oldest, which says why', async () => {
  await using ada = createGossip({ cluster: 'dashboard' })
  await ada.start()
  await using inspector = await inspect(ada)
  // The pages of one context share the browser's six connections, and all count as visible.
  const context = await browser.newContext()
  const pages: Page[] = []
  while (pages.length < 7) {
    const page = await context.newPage()
    await page.goto(inspector.url)
    await untilStatus(page, 'Live')
    pages.push(page)
  }
  const [first, second, third] = pages as [Page, Page, Page]
  ada.set('seen', 'by five')
  for (const page of pages.slice(2)) await page.getByText('seen: by five').waitFor()
  for (const page of [first, second]) await page.getByText('a browser can keep only 5').waitFor()
  expect(await looksStale(first)).toBe(true)

  await first.getByRole('button', { name: 'Resume here' }).click()
  await first.getByText('seen: by five').waitFor()
  await untilStatus(third, 'Paused')
  await pages.at(-1)!.goto('about:blank')
  await untilStatus(third, 'Live')
})

describe('a dashboard window that stays open', () => {
  /** Opens a window that a script may close. With `noopener`, it has its own process, which exits without a goodbye. */
  const openFrom = async (page: Page): Promise<Page> => {
    const opened = page.context().waitForEvent('page')
    await page.evaluate(`window.open(location.href, '_blank', 'noopener,popup')`)
    const other = await opened
    await untilStatus(other, 'Live')
    return other
  }
  const closeByScript = (page: Page): Promise<unknown> =>
    Promise.all([page.waitForEvent('close'), page.evaluate('setTimeout(() => window.close())')])

  it('keeps its connection while others open and close', async () => {
    await using ada = createGossip({ cluster: 'dashboard' })
    await ada.start()
    await using inspector = await inspect(ada)
    const page = await open(inspector.url)
    const requests: string[] = []
    page.on('request', (request) => requests.push(request.url()))
    for (let i = 0; i < 6; i++) await closeByScript(await openFrom(page))
    ada.set('seen', 'by the first')
    await page.getByText('seen: by the first').waitFor()
    expect(requests).toEqual([])
  })

  it('resumes when one of the five that paused it closes', async () => {
    await using ada = createGossip({ cluster: 'dashboard' })
    await ada.start()
    await using inspector = await inspect(ada)
    const page = await open(inspector.url)
    for (let i = 0; i < 4; i++) await openFrom(page)
    const fifth = await openFrom(page)
    await untilStatus(page, 'Paused')
    await closeByScript(fifth)
    await untilStatus(page, 'Live')
  })
})
