import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { execaSync } from 'execa'
import type { Browser, Page } from 'playwright-core'
import { createSharedMap } from '../../../src/features/shared-map/index.js'
import { createGossip } from '../../../src/gossip/index.js'
import { inspect } from '../../../src/integrations/inspector/index.js'
import { marblesOf, SimulatedCluster } from '../../../src/tools/testing/index.js'
import { startBrowser, startFullBrowser } from '../../support/browser.js'
import { isPackageBuilt } from '../../support/ci.js'
import { afterIncident } from './incident.js'

let browser: Browser
beforeAll(async () => {
  if (!isPackageBuilt) execaSync(process.execPath, [join(__dirname, '../../../scripts/build-dashboard.mjs')])
  browser = await startBrowser()
}, 300_000)
afterAll(() => browser.close(), 60_000)

/** The current test's interval timer. It's cleared after each test, so a failed test can't slow down the next one. */
let timer: NodeJS.Timeout | undefined
afterEach(async () => {
  clearInterval(timer)
  await Promise.all(browser.contexts().map((context) => context.close()))
}, 60_000)

/** Opens a page and collects its errors, including Content-Security-Policy violations but not network errors. */
const open = async (url: string, width = 360): Promise<{ page: Page; errors: string[] }> => {
  const page = await browser.newPage({ viewport: { width, height: 740 }, timezoneId: 'UTC' })
  page.setDefaultTimeout(60_000)
  const errors: string[] = []
  page.on('pageerror', (error) => errors.push(error.message))
  page.on('console', (message) => {
    if (message.type() === 'error' && !message.text().includes('net::ERR')) errors.push(message.text())
  })
  await page.goto(url)
  return { page, errors }
}

/** Measures the page's CPU usage over five seconds, as a fraction of that time. */
const busyShareOf = async (page: Page): Promise<number> => {
  const busySeconds = async () => {
    const { metrics } = await client.send('Performance.getMetrics')
    return metrics.find(({ name }) => name === 'TaskDuration')!.value
  }
  const client = await page.context().newCDPSession(page)
  await client.send('Performance.enable', { timeDomain: 'threadTicks' }) // measure CPU time, so other processes don't skew the result
  const before = await busySeconds()
  const beginMs = Date.now()
  await page.waitForTimeout(5000)
  return ((await busySeconds()) - before) / ((Date.now() - beginMs) / 1000)
}

it("the dashboard shows a stand-down's reasons as text, within a phone's width", async () => {
  await using ada = createGossip({ cluster: 'dashboard', name: 'ada' })
  await ada.start()
  await using bob = createGossip({ cluster: 'dashboard', name: 'bob', seeds: [`127.0.0.1:${ada.address.port}`] })
  await bob.start()
  const reasons = ['<b>database</b>', 'x'.repeat(64)].map((name) => bob.standDown(name))
  const { page, errors } = await open((await inspect(ada)).url)
  await page.getByRole('row', { name: /bob standing down: <b>database<\/b>, x/ }).waitFor()
  await page.getByText('0 draining, 1 standing down').waitFor()
  expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(360)
  await page.locator('member-table').getByRole('link', { name: 'bob' }).click()
  await page.locator('node-details dd', { hasText: 'standing down: <b>database</b>' }).waitFor()
  expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(360)
  for (const reason of reasons) reason.unsubscribe()
  await page.locator('node-details dd', { hasText: ', ready' }).waitFor()
  expect(errors).toEqual([])
}, 120_000)

it('on a phone, the dashboard shows values and failure reasons, offers a recording and reconnects after a restart', async () => {
  const options = { cluster: 'dashboard', tuning: { roundIntervalMs: 200, heartbeatIntervalMs: 200 } }
  await using ada = createGossip({ ...options, name: 'ada' })
  await ada.start()
  await using bob = createGossip({ ...options, name: 'bob', zone: 'east', seeds: [`127.0.0.1:${ada.address.port}`] })
  bob.set('load', 0.5)
  await bob.start()
  const inspector = await inspect(ada, { record: { keys: [] } })
  const { page, errors } = await open(inspector.url)

  await page
    .getByRole('row', { name: /bob ready/ })
    .getByText('load: 0.5')
    .waitFor()
  // The zone is hidden at phone width, so only check that it's in the DOM.
  await page.locator('member-table th', { hasText: 'east' }).waitFor({ state: 'attached' })
  await page.locator('time-chart', { hasText: /Suspicion.*bob\s+max \d/ }).waitFor()
  expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(360)

  const background = () => page.evaluate('getComputedStyle(document.documentElement).backgroundColor')
  const light = await background()
  await page.emulateMedia({ colorScheme: 'dark' })
  expect(await background()).not.toBe(light)

  await page.getByRole('searchbox', { name: 'Search members' }).focus()
  await page.keyboard.type('bob')
  await page.getByRole('row', { name: /^ada/ }).waitFor({ state: 'detached' })
  await page.keyboard.press('Tab')
  await page.keyboard.press('Enter')
  await page.getByRole('heading', { name: 'bob' }).waitFor()

  await bob.stop()
  const reason = page.locator('event-list').getByText(/It was silent for .* ada could not connect/)
  await reason.waitFor()
  await page.reload() // a page opened after the failure should show it too
  await reason.waitFor()
  await page.getByRole('link', { name: 'All nodes' }).click()
  await page.getByRole('row', { name: /bob failed/ }).waitFor()

  const link = page.getByRole('link', { name: 'Download recording' })
  const [download] = await Promise.all([page.waitForEvent('download'), link.click()])
  expect(download.suggestedFilename()).toBe('incident.jsonl')
  expect(marblesOf(readFileSync(await download.path(), 'utf8'))).toMatch(/^bob .*f/i)

  await inspector.close()
  await page.getByText('Connection lost').waitFor()
  await inspect(ada, { port: Number(new URL(inspector.url).port) })
  await page.getByText('Live', { exact: true }).waitFor()
  await link.waitFor({ state: 'detached' })
  expect(errors).toEqual([])
}, 240_000)

it('the dashboard shows values and their TTLs first, lists expiries and restarts, and hides unused features', async () => {
  const cluster = new SimulatedCluster()
  const [gateway, worker] = cluster.startMany(['gateway', 'worker'])
  await using inspector = await inspect(gateway)
  for (const job of ['a', 'b']) worker.set(`lease:${job}`, 1, { ttlMs: 3000 })
  cluster.advanceBy(1000)
  cluster.crash('worker')
  cluster.advanceBy(5000)
  cluster.restart('worker').set('lease:c', 'x'.repeat(200), { ttlMs: 5 * 3_600_000 })
  cluster.advanceBy(5000)
  const { page, errors } = await open(inspector.url)

  await page.getByRole('row', { name: /worker restarted .* lease:c: x{200} · 5 h left/ }).waitFor()
  await page.locator('event-list li', { hasText: /2 values\s+of worker\s+expired\s*lease:\w, lease:\w/ }).waitFor()
  expect(await page.locator('h2').first().textContent()).toBe('Members and values')
  expect(await page.locator('main').textContent()).not.toMatch(/jobs|shared maps|requests|relayed|lost messages/i)
  expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(360)
  await page.locator('member-table').getByRole('link', { name: 'worker' }).click()
  await page.locator('value-list').getByText('5 h left').waitFor()
  expect(errors).toEqual([])
}, 240_000)

it('the dashboard summarizes a rolling deploy in a small cluster', async () => {
  const cluster = new SimulatedCluster()
  const [gateway] = cluster.startMany(['gateway', 'a', 'b', 'c'], { options: { roles: ['web'] } })
  cluster.advanceBy(10_000)
  await using inspector = await inspect(gateway)
  for (const name of ['a', 'b', 'c']) {
    cluster.leave(name)
    await cluster.advanceByAsync(5000)
    cluster.start(`next-${name}`).set('load', 1)
    await cluster.advanceByAsync(5000)
  }
  const { page, errors } = await open(inspector.url)

  const timeOf = (hasText: string) => page.locator('event-list li', { hasText }).locator('time').innerText()
  expect(await timeOf('3 nodes left')).toBe('00:00:10 – 00:00:30')
  expect(await timeOf('3 nodes joined')).toBe('00:00:15 – 00:00:35')
  await page.locator('cluster-summary div', { hasText: /Keys\s*3\s*peers' state/ }).waitFor()
  expect(await page.locator('node-map').count()).toBe(0)
  expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(360)
  expect(errors).toEqual([])
}, 240_000)

it('the dashboard warns that a node is nearly full, and then shows its dropped writes and the limit', async () => {
  await using ada = createGossip({ cluster: 'dashboard', limits: { maxStateBytes: 3 * 2 ** 20 } })
  await using inspector = await inspect(ada)
  await ada.start()
  const publish = (count: number): void => {
    for (let i = 0; i < count; i++) ada.sink(`flag-${i}`).next('x'.repeat(4000))
  }
  const { page, errors } = await open(inspector.url)
  const figure = (hasText: RegExp) => page.locator('cluster-summary div', { hasText }).waitFor()
  await figure(/This node's share\s*0% used/)
  expect(await page.locator('share-warning').count()).toBe(0)

  publish(220)
  await page.getByText(/nearly full: the application has used 85% of its share of limits.maxStateBytes/).waitFor()
  publish(300)
  await page.getByText('This node is full').waitFor()
  await figure(/This node's share\s*100% used/)
  await figure(new RegExp(`Dropped writes\\s*${300 - ada.entries(ada.name).size}\\s*in the last`))
  await page.locator('event-list li', { hasText: /write-dropped.*limits.maxStateBytes = 3145728/ }).waitFor()
  await page.locator('time-chart', { hasText: 'Dropped writes' }).waitFor()
  expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(360)
  expect(errors).toEqual([])
}, 240_000)

it('the dashboard loads in seven tabs, and a hidden tab catches up when the user returns to it', async () => {
  await using first = createGossip({ cluster: 'first' })
  await using second = createGossip({ cluster: 'second' })
  const inspector = await inspect(first)
  await using withTabs = await startFullBrowser()
  // Playwright's own pages always count as visible, so we open plain tabs instead. A tab's title tells us which cluster
  // it shows.
  const session = await withTabs.newBrowserCDPSession()
  const signal = AbortSignal.timeout(100_000)
  const untilTitled = async (targetId: string, cluster: string): Promise<void> => {
    while (!(await session.send('Target.getTargetInfo', { targetId })).targetInfo.title.startsWith(cluster))
      await delay(50, undefined, { signal })
  }
  const tabs: string[] = []
  while (tabs.length < 7) {
    const { targetId } = await session.send('Target.createTarget', { url: inspector.url })
    await untilTitled(targetId, 'first')
    tabs.push(targetId)
  }

  await inspector.close()
  await inspect(second, { port: Number(new URL(inspector.url).port) })
  await session.send('Target.activateTarget', { targetId: tabs[0]! })
  await untilTitled(tabs[0]!, 'second')
}, 120_000)

it("a dashboard opened after an incident shows what happened, both in the overview and on a node's page", async () => {
  const { cluster, inspector, names } = await afterIncident(13, 60_000)
  timer = setInterval(() => cluster.advanceBy(1000), 1000)
  const { page, errors } = await open(inspector.url, 1300)
  /** Waits until an element that matches the `part` selector contains the text. */
  const shows = (part: string, hasText: string | RegExp) => page.locator(part).filter({ hasText }).waitFor()

  await shows('h1', 'orders')
  await shows('node-map .group', /api.*orders…x2k4p\s*failed/)
  await shows('node-map .group', /web.*web-0\s*recovered/)
  await shows('node-map .group', /worker.*ip-10-0-3-20\s*draining/)
  await shows('event-list', /messages-lost.*lost 12 messages.*orders…x2k4p failed.*web-0 recovered.*web-0 failed/)
  await shows('cluster-summary div', /Lost messages\s*12/)
  await shows('time-chart.large', /orders…x2k4p\s*max \d+.*web-0\s*max \d.*threshold\s*3/)
  await shows('job-table tr', /sync-prices.*Failed 00:01:00: Error: the supplier/)
  await shows('cluster-summary div', /Failed requests\s*\d+ of [\d.]+K?\s*\d+ (UNAVAILABLE|TIMEOUT)/)
  await shows('cluster-summary div', /Relayed peers\s*1\s*orders…/)
  await shows('node-map .group', /orders…\w+\s*relayed/)
  await shows('key-owners tr', /worker\s*3 of 4, with 33/)
  await page.getByLabel('Find the owner of a key').fill('tenant-7')
  const owner = cluster.gossip(names.inspected).owner('tenant-7', { role: 'web' })!
  await shows('key-owners tr', new RegExp(`web\\s*${owner}\\s*, then`))
  await shows('shared-maps', /max-basket-items\s*50/)
  expect(await page.content()).not.toMatch(/payment-key|sk-live/)

  await page.locator('event-list li', { hasText: 'orders…x2k4p failed' }).hover()
  await shows('time-chart.large .cursor', /00:02:2\d/)
  await page.getByLabel('Only problems').check()
  await page.locator('event-list li', { hasText: 'recovered' }).waitFor({ state: 'detached' })

  await page.locator('node-map').getByTitle(names.crashed).click()
  await shows('node-details', /orders-7d9f8c6b5-x2k4p.*10\.0\.3\.18:9000.*Lost messages\s*12.*could not connect/)
  await shows('value-list', /version\s*2\.14\.0/)
  expect(await page.locator('event-list').textContent()).not.toContain('web-0 failed')
  await page.getByRole('link', { name: '24 h' }).click()
  await page.reload()
  await shows('nav [aria-current=true]', '24 h')
  await shows('node-details', names.crashed)

  await page.getByRole('link', { name: 'All nodes' }).click()
  cluster.crash(names.hung)
  await shows('node-map .group', /web-0\s*failed/)
  expect(errors).toEqual([])
  await inspector.close()
}, 240_000)

it("when the inspected node leaves, the dashboard links to another node's inspector", async () => {
  await using ada = createGossip({ cluster: 'dashboard', name: 'ada' })
  await ada.start()
  await using bob = createGossip({ cluster: 'dashboard', name: 'bob', seeds: [`127.0.0.1:${ada.address.port}`] })
  const [inspector] = await Promise.all([inspect(ada), inspect(bob)])
  bob.set('load', 0.5)
  await bob.start()
  const { page, errors } = await open(inspector.url)
  await page.getByText('load: 0.5').waitFor()

  await ada.leave()
  await page.getByRole('status').getByText('This node has left').waitFor()
  await page.locator('.note').getByRole('link', { name: 'bob' }).click()
  await page.locator('header', { hasText: /as seen by bob.*Live/ }).waitFor()
  expect(errors).toEqual([])
}, 240_000)

it('the dashboard stays responsive with 300 peers', async () => {
  const cluster = new SimulatedCluster({
    seed: 1,
    options: { tuning: { roundIntervalMs: 5000, heartbeatIntervalMs: 5000 } },
  })
  const nodes = cluster.startMany(Array.from({ length: 301 }, (_, i) => `node-${i}`))
  nodes.forEach((node, i) => node.set('load', i))
  cluster.runUntilSettled()
  // Run the cluster at a fifth of real time, because it shares this process with the inspector. Speed up only the
  // inspected node's clock, so the page still gets one sample per second.
  cluster.time('node-0').drift(5)
  timer = setInterval(() => {
    cluster.advanceBy(50)
    nodes[Math.floor(cluster.random() * nodes.length)]!.set('load', cluster.random())
  }, 250)
  const inspector = await inspect(nodes[0]!)
  const { page, errors } = await open(inspector.url)
  await page.getByRole('button', { name: 'Show all 301' }).click()
  await page.locator('member-table tr').nth(301).waitFor()

  expect(await busyShareOf(page)).toBeLessThan(0.2)
  expect(errors).toEqual([])
  await inspector.close()
}, 240_000)

it('with 20 MB of state behind a login, the dashboard shows the first values, searches the rest and stays responsive', async () => {
  await using ada = createGossip({ cluster: 'dashboard', name: 'ada', limits: { maxStateBytes: 2 ** 28 } })
  await ada.start()
  const count = 20_000
  for (let i = 0; i < count; i++) ada.set(`user-${i}`, 'x'.repeat(1000))
  const token = 'a-token-of-more-than-sixteen-letters'
  const inspector = await inspect(ada, { token })
  const { page, errors } = await open(inspector.url.replace('//', `//operator:${token}@`))
  await page.getByText(`8 of ${count} values`).waitFor({ timeout: 120_000 })

  let changes = 0
  timer = setInterval(() => ada.set('a-counter', ++changes), 50)
  expect(await busyShareOf(page)).toBeLessThan(0.2)
  clearInterval(timer)
  await page.getByText(`a-counter: ${changes}`).waitFor()

  await page.getByRole('searchbox', { name: 'Search members' }).fill('user-19999')
  await page.getByText('user-19999: xxx').waitFor()
  expect(errors).toEqual([])
  await inspector.close()
}, 240_000)

it('the dashboard says that a shared map is loading until it is ready', async () => {
  const cluster = new SimulatedCluster()
  const [ada, bob] = cluster.startMany(['ada', 'bob'])
  createSharedMap(bob, 'flags').set('beta', true)
  cluster.advanceBy(5000)
  const flags = createSharedMap(ada, 'flags')
  await using inspector = await inspect(ada, { maps: { flags: { from: flags, keys: 'all' } } })
  const { page, errors } = await open(inspector.url)
  await page.getByRole('heading', { name: 'flags · loading' }).waitFor()
  timer = setInterval(() => cluster.advanceBy(1000), 100)
  await page.getByRole('heading', { name: 'flags · 1 key' }).waitFor()
  expect(errors).toEqual([])
}, 240_000)
