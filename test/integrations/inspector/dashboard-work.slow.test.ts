// Checks that the dashboard tells an operator who takes work, why not, and since when.
import { join } from 'node:path'
import { execaSync } from 'execa'
import type { Browser, Locator, Page } from 'playwright-core'
import { createMessages } from '../../../src/features/messages/index.js'
import { createSharedMap } from '../../../src/features/shared-map/index.js'
import { watchContact } from '../../../src/gossip/index.js'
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

const errors: string[] = []
afterEach(async () => {
  await Promise.all(browser.contexts().map((context) => context.close()))
  expect(errors.splice(0)).toEqual([])
})

const open = async (url: string): Promise<Page> => {
  const page = await browser.newPage({ viewport: { width: 1280, height: 800 }, timezoneId: 'UTC', locale: 'en-GB' })
  page.on('pageerror', ({ message }) => errors.push(message))
  page.on('console', (message) => {
    if (message.type() === 'error' && !message.text().startsWith('Failed to load resource')) errors.push(message.text())
  })
  await page.goto(url)
  await page.locator('main').waitFor()
  return page
}

/** Starts a cluster with these members and their roles, and runs it until 00:00:10. Time then moves only on request. */
const clusterOf = (rolesByName: Readonly<Record<string, readonly string[]>>): SimulatedCluster => {
  const cluster = new SimulatedCluster()
  for (const [name, roles] of Object.entries(rolesByName)) cluster.start(name, { options: { name, roles } })
  cluster.advanceBy(10_000)
  return cluster
}

const shows = (page: Page, selector: string, hasText: string | RegExp): Promise<void> =>
  page.locator(selector, { hasText }).waitFor()

const rowOf = (page: Page, name: string): Locator =>
  page.locator('member-table tr', { has: page.getByTitle(name, { exact: true }) })

test('a stand-down, a return and a drain each get an event, and the row says since when', async () => {
  const cluster = clusterOf({ ada: [], bob: [] })
  const bob = cluster.gossip('bob')
  await using inspector = await inspect(cluster.gossip('ada'))
  const page = await open(inspector.url)
  const standDown = bob.standDown('<i>database</i>')
  cluster.advanceBy(10_000)
  await shows(page, 'member-table td', /standing down: <i>database<\/i>\s*since 00:00:1\d\s*phi/)
  await shows(page, 'event-list li', /00:00:1\d\s*bob stood down\s*Reason: <i>database<\/i>$/)
  standDown.unsubscribe()
  cluster.advanceBy(10_000)
  await shows(page, 'event-list li', /00:00:2\d\s*bob became ready/)
  expect(await rowOf(page, 'bob').innerText()).not.toContain('since')
  void bob.drain()
  cluster.advanceBy(10_000)
  await shows(page, 'event-list li', /00:00:3\d\s*bob started draining/)
  await rowOf(page, 'bob').getByRole('link').click()
  await shows(page, 'node-details dd', /alive since 00:00:0\d, draining \(since 00:00:3\d\)/)
})

test("a flapping peer's latest change is the first event", async () => {
  const cluster = clusterOf({ ada: [], bob: [] })
  await using inspector = await inspect(cluster.gossip('ada'))
  for (let flap = 0; flap < 3; flap++) {
    const standDown = cluster.gossip('bob').standDown('database')
    cluster.advanceBy(2000)
    standDown.unsubscribe()
    cluster.advanceBy(2000)
  }
  cluster.gossip('bob').standDown('disk')
  cluster.advanceBy(2000)
  const page = await open(inspector.url)
  expect(await page.locator('event-list li').first().innerText()).toMatch(/stood down.*database, disk.*4 times/s)
})

test('a node that stands down from its start is announced as ready only when its health check passes', async () => {
  const cluster = new SimulatedCluster()
  const ada = cluster.prepare('ada')
  await using inspector = await inspect(ada)
  const standDown = ada.standDown('database')
  cluster.run('ada')
  cluster.advanceBy(10_000)
  const page = await open(inspector.url)
  await shows(page, 'event-list', /none-ready.*This node stood down\s*Reason: database/)
  await shows(page, '.note', /No member is ready.*Members: 1 standing down/)
  expect((await fetch(`${inspector.url}health/ready`)).status).toBe(503)
  expect(await page.locator('event-list').innerText()).not.toContain('became ready')
  standDown.unsubscribe()
  cluster.advanceBy(1000)
  await shows(page, 'event-list li', 'This node became ready')
  await shows(page, 'event-list li', 'Keys have an owner again')
  expect(await page.locator('.note').count()).toBe(0)
})

test('a search for a status finds the members that have it', async () => {
  const cluster = clusterOf({ ada: [], bob: [], cleo: [], dan: [] })
  await using inspector = await inspect(cluster.gossip('ada'))
  cluster.gossip('bob').standDown('database')
  cluster.crash('cleo')
  cluster.restart('cleo')
  void cluster.gossip('dan').drain()
  cluster.advanceBy(10_000)
  const page = await open(inspector.url)
  await shows(page, 'member-table td', /restarted .* ago · ready/)
  const expected = { 'standing down': 'bob', ready: 'cleo ada', restarted: 'cleo', draining: 'dan', database: 'bob' }
  for (const [text, names] of Object.entries(expected)) {
    await page.getByLabel('Search members').fill(text)
    await page.waitForFunction(
      `[...document.querySelectorAll('member-table node-link')].map((link) => link.innerText).join(' ') === '${names}'`,
    )
  }
})

test("a relayed or silent member's row also shows its stand-down, and shows phi once", async () => {
  const cluster = clusterOf({ ada: [], bob: [], cleo: [] })
  const ada = cluster.gossip('ada')
  const bob = cluster.gossip('bob')
  const cleo = cluster.gossip('cleo')
  const messages = createMessages(ada)
  for (const node of [bob, cleo]) createMessages(node)
  await using inspector = await inspect(ada)
  for (const node of [bob, cleo]) node.standDown('database')
  cluster.network.cut(ada.address.host, bob.address.host)
  for (let second = 0; second < 60; second++) {
    messages.send('bob', 'order', second)
    cluster.advanceBy(1000)
  }
  expect(ada.traffic.relayedPeers).toEqual(['bob'])
  const page = await open(inspector.url)
  await shows(page, 'member-table td', /relayed · standing down: database\s*since/)

  // Step from sample to sample, until one shows the high phi that precedes the failure.
  let phi = 0
  ada.phi$.subscribe((sample) => {
    phi = sample.get('cleo') ?? 0
  })
  cluster.pause('cleo')
  for (let second = 0; second < 10 && phi < 3; second++) cluster.advanceBy(1000)
  await page.reload()
  await shows(page, 'member-table td', /silent, phi [\d.]+ · standing down: database/)
  expect((await rowOf(page, 'cleo').innerText()).match(/phi/g)).toHaveLength(1)
  await rowOf(page, 'cleo').getByRole('link').click()
  expect((await page.locator('node-details').innerText()).match(/phi/gi)).toHaveLength(1)
})

test('the first screen warns while no member of a role is ready, unless the role is tool', async () => {
  const cluster = clusterOf({ ada: ['web'], bob: ['<i>mail</i>'], cleo: ['<i>mail</i>'], script: ['tool'] })
  await using inspector = await inspect(cluster.gossip('ada'))
  const standDown = cluster.gossip('bob').standDown('database')
  for (const name of ['cleo', 'script']) cluster.crash(name)
  cluster.advanceBy(15_000)
  const page = await open(inspector.url)
  const warning = page.locator('.note')
  expect(await warning.innerText()).toMatch(
    /^No member with the role <i>mail<\/i> is ready.* 1 failed, 1 standing down/,
  )
  expect((await warning.boundingBox())!.y).toBeLessThan(200)
  standDown.unsubscribe()
  cluster.advanceBy(3000)
  await warning.waitFor({ state: 'detached' })
})

test('the first screen says since when its node has been out of contact, until the contact returns', async () => {
  const cluster = clusterOf({ ada: [], bob: [], cleo: [] })
  for (const name of ['ada', 'bob', 'cleo']) watchContact(cluster.gossip(name))
  cluster.advanceBy(30_000)
  await using inspector = await inspect(cluster.gossip('ada'))
  for (const name of ['bob', 'cleo']) cluster.pause(name)
  cluster.advanceBy(10_000)
  const page = await open(inspector.url)
  await shows(page, '.note', /This node has been out of contact since 00:00:4\d\./)
  await shows(page, 'member-table td', 'out of contact · ready')
  await page.getByLabel('Only problems').check()
  await shows(page, 'event-list li', 'This node lost contact')
  await page.getByLabel('Only problems').uncheck()
  for (const name of ['bob', 'cleo']) cluster.resume(name)
  cluster.advanceBy(10_000)
  await shows(page, 'event-list li', 'This node made contact')
  await page.locator('.note').waitFor({ state: 'detached' })
})

test('a node that started after a failure says how far back it knows', async () => {
  const cluster = clusterOf({ ada: [], bob: [], cleo: [] })
  cluster.crash('cleo')
  cluster.advanceBy(20_000)
  cluster.crash('ada')
  await using inspector = await inspect(cluster.restart('ada'))
  cluster.advanceBy(10_000)
  const page = await open(inspector.url)
  await shows(page, 'cluster-summary div', /Failed\s*0\s*none seen since 00:00:30/)
  await shows(page, 'event-list', "This node's history starts at 00:00:30")
})

test("a shared map's values show their time left, which follows writes that keep the value", async () => {
  const cluster = clusterOf({ ada: [], bob: [] })
  const [from, onBob] = [cluster.gossip('ada'), cluster.gossip('bob')].map((node) => createSharedMap(node, 'flags'))
  cluster.advanceBy(5000)
  for (const key of ['beta', 'secret']) onBob!.set(key, true, { ttlMs: 3 * 3_600_000 })
  cluster.advanceBy(2000)
  const maps = {
    listed: { from: from!, keys: ['beta'] },
    tested: { from: from!, keys: (key: string) => key === 'beta' },
  }
  await using inspector = await inspect(cluster.gossip('ada'), { maps })
  const page = await open(inspector.url)
  const untilBothShow = (hasText: RegExp): Promise<void> => page.locator('shared-maps dd', { hasText }).nth(1).waitFor()
  await untilBothShow(/^true\s+· 3 h left$/)
  for (const key of ['beta', 'secret']) onBob!.set(key, true, { ttlMs: 5 * 3_600_000 })
  cluster.advanceBy(2000)
  await untilBothShow(/^true\s+· 5 h left$/)
  onBob!.set('beta', true)
  cluster.advanceBy(2000)
  await untilBothShow(/^true\s*$/)
  expect(await page.content()).not.toContain('secret')
})

/** Returns the WCAG relative luminance of a computed color, such as `rgb(1, 2, 3)`. */
const luminanceOf = (color: string): number => {
  const [red, green, blue] = color.match(/\d+/g)!.map((text) => {
    const value = Number(text) / 255
    return value <= 0.04045 ? value / 12.92 : ((value + 0.055) / 1.055) ** 2.4
  })
  return 0.2126 * red! + 0.7152 * green! + 0.0722 * blue!
}

test.each(['light', 'dark'] as const)('the time left has a contrast of 4.5:1 in the %s scheme', async (colorScheme) => {
  const cluster = clusterOf({ ada: [] })
  cluster.gossip('ada').set('lease', 1, { ttlMs: 60_000 })
  await using inspector = await inspect(cluster.gossip('ada'))
  const page = await open(inspector.url)
  await page.emulateMedia({ colorScheme })
  const luminance = async (selector: string, property: string): Promise<number> =>
    0.05 + luminanceOf(await page.evaluate(`getComputedStyle(document.querySelector('${selector}')).${property}`))
  const text = await luminance('time-left', 'color')
  for (const selector of ['member-table code', '.panel']) {
    const background = await luminance(selector, 'backgroundColor')
    expect(Math.max(text / background, background / text)).toBeGreaterThanOrEqual(4.5)
  }
})
