import type { Page } from 'playwright-core'
import { phone, useSite } from './visitor.js'

const visit = useSite()

const playground = '/docs/playground.html'
const button = (page: Page, name: string | RegExp) => page.getByRole('button', { name, exact: true })

/** Opens a cluster of four nodes with ada selected. */
const openCluster = async (actions = '', endMs = 600_000): Promise<Page> => {
  const page = await visit(`${playground}#seed=1&nodes=4&end=${endMs}&do=${actions}&watch=ada`)
  await button(page, /^eve/).waitFor({ state: 'detached' })
  return page
}

/** Returns the run so far, as its link describes it. Stops time. */
const runOf = async (page: Page): Promise<URLSearchParams> => {
  await button(page, 'Link to this run').click()
  const link = await page.getByRole('textbox', { name: 'This link replays' }).inputValue()
  await page.keyboard.press('Escape')
  return new URLSearchParams(new URL(link).hash.slice(1))
}

test.each(['crash', 'leave', 'pause'])('double-clicking "%s" acts once, on one node', async (kind) => {
  const page = await openCluster()
  await button(page, kind).dblclick({ delay: 50 })
  expect((await runOf(page)).get('do')).toMatch(new RegExp(`^\\d+-${kind}-ada$`))
})

test.each([
  ['write', 'updates$', 'ada set counter to 1'],
  ['pause', 'failures$', 'ada has failed'],
  ['drain', 'peers$', 'ada: draining'],
])('after "%s", a peer shows the effect, and the buttons still act on the same node', async (kind, stream, text) => {
  const page = await openCluster()
  await page.getByRole('slider', { name: 'Speed' }).fill('2')
  await button(page, kind).click()
  await page.locator(`[data-stream="${stream}"] .marble[title*="${text}"]`).waitFor()
  await button(page, /^bob.*watching/).waitFor()
  await button(page, 'crash').click()
  expect((await runOf(page)).get('do')).toMatch(/-crash-ada$/)
})

test("on a phone, the buttons don't move when an action replaces the scene's caption", async () => {
  const page = await visit(playground, phone)
  const top = () => button(page, 'crash').evaluate((crash) => crash.getBoundingClientRect().top + scrollY)
  const before = await top()
  await button(page, 'crash').tap()
  await page.getByText("You're in control").waitFor()
  expect(await top()).toBe(before)
})

test('the peer that shows an action is one that the node can reach', async () => {
  const page = await openCluster('0-crash-bob,0-cut-ada-cem')
  await button(page, 'write').click()
  expect((await runOf(page)).get('watch')).toBe('dan')
})

test('time stays stopped when the visitor acts or starts a new cluster', async () => {
  const page = await openCluster()
  await button(page, 'Stop time').click()
  for (const name of ['write', 'split', 'crash', 'New cluster']) {
    await button(page, name).click()
    expect(await button(page, 'Play').count()).toBe(1)
  }
  await page.getByText('Time is stopped.').waitFor()
})

test('acting after a run has played to its end continues it', async () => {
  const page = await openCluster('', 500)
  await button(page, 'Play').waitFor()
  await button(page, 'write').click()
  expect(await button(page, 'Stop time').count()).toBe(1)
})

test('a reload after "New cluster" opens that cluster, not the scene before it', async () => {
  const page = await visit(playground)
  await button(page, 'A partition heals').click()
  await page.getByLabel('Size of the new cluster').selectOption('6')
  await button(page, 'New cluster').click()
  const seed = (await runOf(page)).get('seed')
  await page.reload()
  await button(page, /^fay/).waitFor()
  expect(await page.locator('.scenes [aria-pressed=true]').count()).toBe(0)
  expect(Object.fromEntries(await runOf(page))).toMatchObject({ seed, nodes: '6', do: '' })
})

test("a reload replays the visitor's actions, even while time runs", async () => {
  const page = await openCluster()
  await button(page, 'write').click()
  await button(page, 'crash').click()
  await page.waitForURL(/do=\d+-write-ada,\d+-crash-ada&watch=bob$/)
  await page.reload()
  await page.locator('[data-stream="failures$"] .marble[title*="ada has failed"]').waitFor()
})

test('after an action in a scene, the address equals the link to the run', async () => {
  const page = await visit(`${playground}#a-partition-heals`)
  await button(page, 'crash').click()
  const run = await runOf(page)
  expect(run.get('do')).toMatch(/-crash-ada$/)
  await page.waitForURL(({ hash }) => String(new URLSearchParams(hash.slice(1))) === String(run))
})

test("stopping time during a replay keeps the link's later actions in the address", async () => {
  const page = await openCluster('500000-crash-bob')
  await button(page, 'Stop time').click()
  await button(page, /^cem/).click()
  await page.waitForURL(/end=600000&do=500000-crash-bob&watch=cem$/)
})

test("a burst of actions stays within Safari's limit on changes to the address", async () => {
  const page = await openCluster()
  const changes = await button(page, 'write').evaluate(async (write: HTMLElement) => {
    const replaceState = history.replaceState.bind(history)
    let count = 0
    history.replaceState = (...given) => {
      count++
      replaceState(...given)
    }
    // Without a task in between, no timer can fire.
    for (let i = 0; i < 120; i++) {
      write.click()
      await Promise.resolve()
    }
    return count
  })
  expect(changes).toBeLessThanOrEqual(1)
  await page.waitForURL(({ hash }) => hash.match(/-write-/g)?.length === 120)
})

test.each([playground, '/'])('at 1280×800, the action and time buttons on %s are in view', async (path) => {
  const page = await visit(path, { viewport: { width: 1280, height: 800 } })
  const hidden = await page.locator('.controls button, .bar > button, .share > button').evaluateAll((buttons) =>
    buttons
      .filter((one) => {
        const { left, width, bottom } = one.getBoundingClientRect()
        return document.elementFromPoint(left + width / 2, bottom - 2) !== one
      })
      .map(({ textContent }) => textContent),
  )
  expect(hidden).toEqual([])
})
