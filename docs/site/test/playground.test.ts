import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import type { Page } from 'playwright-core'
import { blockWith } from '../../../test/docs/support.js'
import { runNode } from '../../../test/support/processes.js'
import { phone, useSite } from './visitor.js'

const visit = useSite()

const playground = '/docs/playground.html'
const button = (page: Page, name: string | RegExp) => page.getByRole('button', { name, exact: true })
const shows = (page: Page, stream: string, text: string) =>
  page.locator(`[data-stream="${stream}"] .marble[title*="${text}"]`).first().waitFor()
const starting = (page: Page) => page.getByText('Starting the nodes')
const events = (page: Page) => page.locator('.diagrams li').allTextContents()

/** Starts a ten-node cluster, makes bob write a value and crash, then waits for ada to report the failure. */
const crashBob = async (press: (name: string | RegExp) => Promise<void>, page: Page): Promise<void> => {
  await page.getByLabel('Size of the new cluster').selectOption('10')
  await press('New cluster')
  await page.getByRole('button', { name: /^jon/ }).waitFor()
  await press(/^bob/)
  await press('write')
  await page.getByRole('button', { name: /^ada holds the value 1/ }).waitFor()
  await press('crash')
  await shows(page, 'updates$', 'bob set counter to 1')
  await shows(page, 'failures$', 'bob has failed')
}

test("the home page renders the playground's opening frame without JavaScript", async () => {
  const page = await visit('/', { javaScriptEnabled: false })
  expect(await page.locator('.ring .node').count()).toBe(5)
  expect(await page.locator('[data-stream="updates$"] .marble').allTextContents()).toEqual(['1', '2'])
})

test('the worker runs in a browser that lacks the newer built-ins', async () => {
  const page = await visit(playground)
  const removal = `
    const iterator = Iterator.prototype
    for (const name of Object.getOwnPropertyNames(iterator)) delete iterator[name]
    for (const { prototype } of [Map, WeakMap]) delete prototype.getOrInsert, delete prototype.getOrInsertComputed
    delete globalThis.Iterator, delete Error.isError, delete Promise.withResolvers, delete URL.canParse`
  await page.route('**/worker*.js', async (route) => {
    const source = await (await route.fetch()).text()
    await route.fulfill({ contentType: 'text/javascript', body: `{${removal}}\nself.isOld = true;\n${source}` })
  })
  const [worker] = await Promise.all([page.waitForEvent('worker'), page.reload()])
  await crashBob((name) => button(page, name).click(), page)
  expect(await worker.evaluate('self.isOld')).toBe(true)
})

test('a visitor can crash a node on a touchscreen', async () => {
  const page = await visit('/', phone)
  await crashBob((name) => button(page, name).tap(), page)
  expect(await page.getByRole('button', { name: /^bob/ }).textContent()).toMatch(/crashed.*failed/)
})

test('a run created with the keyboard replays from its link, and exports as a passing Jest test', async () => {
  const page = await visit(playground)
  await page.getByRole('textbox', { name: 'Your pipe' }).fill('updates$.pipe(map(() => "my own code"))')
  await crashBob((name) => button(page, name).press('Enter'), page)

  await button(page, 'Turn it into a test').press('Enter')
  const [download] = await Promise.all([page.waitForEvent('download'), page.getByText('Download').press('Enter')])
  await page.keyboard.press('Escape')
  await button(page, 'Link to this run').press('Enter')
  const link = await page.getByRole('textbox', { name: 'This link replays' }).inputValue()
  expect(link).toMatch(/#seed=\d+&nodes=10&end=\d+&do=\d+-write-bob,\d+-crash-bob&watch=ada$/)

  const other = await visit(link)
  await shows(other, 'failures$', 'bob has failed')
  await button(other, 'Play').waitFor()
  const withoutPipe = (lines: string[]) => lines.filter((line) => !line.includes('your pipe'))
  expect(withoutPipe(await events(other))).toEqual(withoutPipe(await events(page)))

  const project = mkdtempSync(join(tmpdir(), 'grapevine-rx-playground-'))
  try {
    await download.saveAs(join(project, download.suggestedFilename()))
    mkdirSync(join(project, 'node_modules'))
    symlinkSync(resolve('.'), join(project, 'node_modules/grapevine-rx'))
    const jest = [resolve('node_modules/jest/bin/jest.js'), '--config', '{"transform":{}}']
    const { stderr } = await runNode(jest, { cwd: project })
    expect(stderr).toMatch(/Tests: +1 passed/)
  } finally {
    rmSync(project, { recursive: true })
  }
})

test("the action buttons reflect the selected node's state, and the opening scene leaves that node running", async () => {
  const page = await visit('/')
  const enabled = page.getByRole('group', { name: 'Act on the selected node' }).getByRole('button', { disabled: false })
  await shows(page, 'failures$', 'bob has failed')
  expect(await enabled.allInnerTexts()).toEqual(['write', 'crash', 'pause', 'drain', 'leave'])
  await button(page, /^bob/).click()
  expect(await enabled.allInnerTexts()).toEqual(['restart'])
})

test('the job scene retries the job after its node crashes', async () => {
  const page = await visit(`${playground}#a-job-survives-a-crash`)
  await shows(page, 'job', 'attempt 1 aborted on eve')
  await shows(page, 'job', 'attempt 2 completed')
})

test('a ten-node simulation keeps up with real time', async () => {
  const page = await visit(`${playground}#seed=1&nodes=10&end=60000&do=0-loss-10,0-write-bob&watch=ada`)
  await shows(page, 'updates$', 'bob set counter to 1')
  // Measure inside the page, because polling from Playwright would slow it down.
  const speed = await page.getByRole('timer').evaluate(async (timer) => {
    const clockMs = () => 1000 * parseFloat(timer.textContent)
    const began = { clockMs: clockMs(), realMs: performance.now() }
    while (clockMs() - began.clockMs < 8000) await new Promise(requestAnimationFrame)
    return (clockMs() - began.clockMs) / (performance.now() - began.realMs)
  })
  expect(speed).toBeGreaterThan(0.8)
})

test("the playground recovers from an invalid or hanging pipe, and runs the next one on the cluster's clock", async () => {
  const page = await visit(`${playground}#a-write-spreads`)
  const editor = page.getByRole('textbox', { name: 'Your pipe' })
  await editor.fill('updates$.pipe(')
  await page.getByText('not a valid JavaScript expression').waitFor()
  await editor.fill('defer(() => { for (;;); })')
  await page.getByText('Check it for an infinite loop.').waitFor()
  await editor.fill('timer(1500).pipe(map(() => "rings"))')
  await shows(page, 'your pipe', '1.5 s: rings')
  expect(await page.locator('#pipe-problem').textContent()).toBe('')
})

test.each(['', '&job'])("a slow start of ten nodes isn't blamed on the pipe (link with %p)", async (job) => {
  const page = await visit(`${playground}#seed=1&nodes=3&end=1000&do=0-write-bob&watch=ada`)
  await page.getByRole('textbox', { name: 'Your pipe' }).fill('timer(500).pipe(map(() => "rings"))')
  await shows(page, 'your pipe', 'rings')
  // Chromium can't throttle a worker, so slow down a function that the library calls all the time, for five seconds.
  await page.workers()[0]!.evaluate(() => {
    const { max } = Math
    let delays = 500
    Math.max = (...values) => {
      const untilMs = delays-- > 0 ? performance.now() + 10 : 0
      while (performance.now() < untilMs);
      return max(...values)
    }
  })
  await page.goto(`${playground}#seed=1&nodes=10${job}&end=1000&do=0-write-jon&watch=ada`)
  await shows(page, 'updates$', 'jon set counter to 1')
  expect(await page.locator('#pipe-problem').textContent()).toBe('')
  await shows(page, 'your pipe', 'rings')
})

test("a link shows its own nodes and a note until the worker answers, and never the last run's events", async () => {
  const page = await visit('/docs/')
  const { promise: isReleased, resolve: release } = Promise.withResolvers<undefined>()
  await page.context().route(/worker.*\.js$/, (route) => isReleased.then(() => route.continue()))
  await page.goto(`${playground}#seed=1&nodes=4&end=9000&do=0-write-dan&watch=ada`)
  const names = page.locator('.ring .node')
  await button(page, 'Stop time').waitFor()
  expect([await names.count(), await events(page), await starting(page).count()]).toEqual([4, [], 1])

  // The worker still owes its answer for the first link.
  await page.goto(`${playground}#seed=1&nodes=3&end=9000&do=0-write-bob&watch=ada`)
  await button(page, /^dan/).waitFor({ state: 'detached' })
  const counts = page.locator('.ring').evaluate(async (ring) => {
    const seen = new Set<number>()
    new MutationObserver(() => seen.add(ring.querySelectorAll('.node').length)).observe(ring, {
      childList: true,
      subtree: true,
    })
    while (document.querySelector('.marble[title*="bob set"]') === null) await new Promise(requestAnimationFrame)
    return [...seen]
  })
  await page.evaluate(() => new Promise(requestAnimationFrame))
  release(undefined)
  expect([await counts, await starting(page).count()]).toEqual([[3], 0])
})

test('the example pipe in playground.md counts the live peers', async () => {
  const page = await visit(`${playground}#seed=1&nodes=4&end=9000&do=4000-crash-bob&watch=ada`)
  await page.getByRole('textbox', { name: 'Your pipe' }).fill(blockWith('docs/playground.md', 'debounceTime'))
  await button(page, 'Play').waitFor()
  await shows(page, 'your pipe', 's: 2')
  expect(await page.locator('[data-stream="your pipe"] .marble').allTextContents()).toEqual(['3', '2'])
})

test.each([
  [
    'hangs in a promise callback',
    'from(Promise.resolve()).pipe(map(() => { for (;;); }))',
    'Check it for an infinite loop.',
  ],
  ['throws an uncaught error', '(updates$.subscribe(() => { throw Error("oops") }), NEVER)', 'Error: oops'],
])('the run continues after a pipe %s', async (_title, code, problem) => {
  const page = await visit(`${playground}#a-write-spreads`)
  await page.getByRole('textbox', { name: 'Your pipe' }).fill(code)
  await page.locator('#pipe-problem').getByText(problem).waitFor()
  await shows(page, 'updates$', 'ada set counter to 3')
  expect(await page.getByRole('alert').count()).toBe(0)
})

test('a pipe that hangs in a real timer while a job is being simulated is stopped', async () => {
  const page = await visit(`${playground}#seed=1&nodes=10&job&end=600000&do=&watch=ada`)
  await page.getByRole('slider', { name: 'Speed' }).fill('3')
  await page.getByRole('textbox', { name: 'Your pipe' }).fill('(setTimeout(() => { for (;;); }, 500), NEVER)')
  await page.getByText('Check it for an infinite loop.').waitFor()
})

test("a pipe that replaces a hanging pipe isn't stopped in its place", async () => {
  const page = await visit(`${playground}#a-write-spreads`)
  const editor = page.getByRole('textbox', { name: 'Your pipe' })
  const hangs = page.waitForEvent('console', (message) => message.text() === 'hangs')
  await editor.fill('defer(() => { console.log("hangs"); for (;;); })')
  await hangs
  await editor.fill('of("corrected")')
  await shows(page, 'your pipe', 'corrected')
})

test('clicking Replay partway through a run keeps its remaining actions', async () => {
  const page = await visit(`${playground}#seed=1&nodes=3&end=6000&do=5000-write-bob&watch=ada`)
  await button(page, 'Replay').click()
  await button(page, 'Play').waitFor()
  await shows(page, 'updates$', 'bob set counter to 1')
})

test('clicks on a node from the previous cluster are ignored after switching to a smaller one', async () => {
  const page = await visit(playground)
  await page.getByLabel('Size of the new cluster').selectOption('3')
  await page.getByLabel('Other end of the link').selectOption('eve')
  await page.locator('.playground button').evaluateAll((buttons: HTMLElement[]) => {
    for (const name of ['New cluster', 'eve', 'cut ada'])
      buttons.find(({ innerText }) => innerText.startsWith(name))!.click()
  })
  await button(page, 'Link to this run').click()
  expect(await page.getByRole('textbox', { name: 'This link replays' }).inputValue()).toMatch(
    /nodes=3&end=\d+&do=&watch=ada$/,
  )
})

test('a slider registers every arrow key press while the simulation is busy', async () => {
  const page = await visit(`${playground}#seed=1&nodes=10&end=60000&do=&watch=ada`)
  await starting(page).waitFor({ state: 'detached' })
  await page.getByRole('slider', { name: 'Speed' }).fill('3')
  const latency = page.getByRole('slider', { name: 'Latency' })
  await latency.focus()
  for (let step = 0; step < 40; step++) await page.keyboard.press('ArrowRight')
  expect(await latency.inputValue()).toBe('410')
})

test('a truncated link shows an error, and the scenes still play afterwards', async () => {
  const page = await visit(`${playground}#seed=1&nodes=5&end=9000&do=1000-wri`)
  expect(await page.getByRole('alert').textContent()).toContain(
    'This link is invalid: the "watch" parameter is missing',
  )
  await button(page, 'Play').click()
  await page.getByRole('alert').waitFor({ state: 'detached' })
  await button(page, 'A deploy loses nothing').click()
  await shows(page, 'peers$', 'bob: left')
  expect(page.url()).toMatch(/#a-deploy-loses-nothing$/)
})

test('a playground link in the docs opens the matching scene', async () => {
  const page = await visit('/docs/concepts/gossip-and-phi.html')
  await page.getByRole('link', { name: 'a partition heal' }).click()
  await page.getByRole('button', { name: 'A partition heals', pressed: true }).waitFor()
  await shows(page, 'actions', 'the network splits')
})
