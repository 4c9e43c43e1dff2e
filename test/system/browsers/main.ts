// A smoke test of the Angular client, the dashboard and the playground in three engines. Run it with
// `.ci/run browsers`, which builds the pages and installs the browsers.
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { createGossip } from 'grapevine-rx'
import { inspect } from 'grapevine-rx/inspector'
import { createSharedMap } from 'grapevine-rx/shared-map'
import { within } from '../../support/polling.js'
import { killProcesses } from '../../support/processes.js'
import { engines, type Tab } from './drivers.js'
import { builtSite, inboxApp, proxyTo, serve, type Site } from './servers.js'

const timeoutMs = 60_000

/** Opens a page, and returns the steps that a test can take there. Each fails if the page has reported an error. */
const visit = async (tab: Tab, site: Site, url: string) => {
  const holds = async (expression: string): Promise<void> => {
    const isDone = async (): Promise<boolean> => site.errors.length > 0 || (await tab.evaluate(expression)) === true
    const isInTime = await within(timeoutMs, isDone)
    assert.deepEqual(site.errors, [])
    if (!isInTime) assert.fail(`expected ${expression} on:\n${String(await tab.evaluate('document.body.innerText'))}`)
  }
  await tab.open(url)
  await holds('document.querySelector(\'script[src="/reporter.js"]\') !== null')
  return {
    holds,
    has: (selector: string) => holds(`document.querySelector(${JSON.stringify(selector)}) !== null`),
    shows: (text: string) => holds(`document.body.innerText.includes(${JSON.stringify(text)})`),
    press: async (label: string) => {
      const button = `[...document.querySelectorAll('button')].find((one) => one.textContent.trim() === '${label}')`
      await holds(`${button}?.disabled === false`)
      await tab.evaluate(`${button}.click()`)
    },
    /** Leaves the page while its server is still up. */
    [Symbol.asyncDispose]: async () => {
      await tab.open('about:blank')
      assert.deepEqual(site.errors, [])
    },
  }
}

const testClient = async (tab: Tab): Promise<void> => {
  await using gossip = createGossip({ cluster: 'mail', port: 0 })
  const inboxes = createSharedMap(gossip, 'inboxes')
  await gossip.start()
  await inboxes.ready()
  inboxes.set('ada', 'a letter')
  inboxes.set('bob', 'a bill')
  using site = await serve(inboxApp(gossip, inboxes))
  await using page = await visit(tab, site, `${site.url}/?user`)
  await page.shows('nobody is denied: nothing')
  await page.press('Log in as ada')
  await page.shows('ada is open: a letter')
  inboxes.set('ada', 'a postcard')
  await page.shows('ada is open: a postcard')

  site.interrupt()
  await page.shows('ada is lost: a postcard')
  inboxes.set('ada', 'a parcel')
  site.resume()
  await page.shows('ada is open: a parcel')

  await page.press('Log out')
  await page.shows('nobody is denied: nothing')
  await page.press('Log in as bob')
  await page.shows('bob is open: a bill')
  // This page's `ErrorHandler` shows errors as alerts.
  await page.holds("document.querySelector('[role=alert]') === null")
}

const testDashboard = async (tab: Tab): Promise<void> => {
  const token = 'a-token-for-the-smoke-test'
  await using first = createGossip({ cluster: 'fleet', name: 'first-node', port: 0 })
  await first.start()
  using site = await serve(proxyTo((await inspect(first, { port: 0, token })).url))
  await using page = await visit(tab, site, site.url.replace('//', `//me:${token}@`))
  await page.has('[role=status].open')
  await page.shows('first-node')
  await page.holds("getComputedStyle(document.documentElement).backgroundColor !== 'rgba(0, 0, 0, 0)'")
  const seeds = [`127.0.0.1:${first.address.port}`]
  await using second = createGossip({ cluster: 'fleet', name: 'second-node', port: 0, seeds })
  await second.start()
  await page.shows('second-node')

  site.interrupt()
  await page.has('[role=status].lost')
  site.resume()
  await page.has('[role=status].open')
}

const testPlayground = async (tab: Tab): Promise<void> => {
  using site = await serve(builtSite())
  await using page = await visit(tab, site, `${site.url}/#seed=1&nodes=3&end=600000&do=&watch=ada`)
  // The page that the server rendered has five nodes.
  await page.holds("document.querySelectorAll('.ring .node').length === 3")
  await page.press('write')
  await page.has('.marble[title*="ada set counter to 1"]')
  await page.press('crash')
  await page.has('.marble[title*="ada has failed"]')
  await page.holds("location.hash.includes('-crash-ada')")
  await tab.reload()
  await page.has('.marble[title*="ada has failed"]')
}

after(killProcesses)

for (const [name, start] of Object.entries(engines)) {
  void describe(name, () => {
    let tab: Tab
    before(async () => {
      tab = await start()
    })
    after(() => tab[Symbol.asyncDispose]())

    void test('the Angular client logs in, shows a snapshot and a lone update, and reconnects', () => testClient(tab))
    void test('the dashboard logs in, shows a snapshot and a new member, and reconnects', () => testDashboard(tab))
    void test('the playground shows a write and a crash, and replays them after a reload', () => testPlayground(tab))
  })
}
