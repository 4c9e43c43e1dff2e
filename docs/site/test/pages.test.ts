import type Axe from 'axe-core'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { phone, useSite } from './visitor.js'

const visit = useSite()

test('every internal link and image points to an existing file and anchor', () => {
  const folder = 'docs/site/.vitepress/dist'
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' }).map((file) => `/${file}`)
  const pages = new Map(
    files.filter((file) => file.endsWith('.html')).map((file) => [file, readFileSync(join(folder, file), 'utf8')]),
  )
  const isDead = (page: string, link: string): boolean => {
    const { host, pathname, hash } = new URL(link, `http://site${page}`)
    const file = pathname.replace(/\/$/, '/index.html')
    if (host !== 'site') return false
    if (hash === '') return !files.includes(file)
    return pages.get(file)?.includes(` id="${decodeURIComponent(hash.slice(1))}"`) !== true
  }
  const dead = [...pages].flatMap(([page, html]) =>
    [...html.matchAll(/<\w+ [^<>]*?\b(?:href|src)="([^"]*)"/g)].flatMap(([, link = '']) =>
      isDead(page, link) ? `${page}: ${link}` : [],
    ),
  )
  expect(pages.size).toBeGreaterThan(50)
  expect(dead).toEqual([])
})

test.each([
  ['nightly report', 'guides/scheduled-jobs'],
  ['createPresence', 'presence'],
])('searching for "%s" using only the keyboard opens %s', async (words, path) => {
  const page = await visit('/docs/')
  await page.keyboard.press('Control+k')
  await page.getByRole('searchbox').fill(words)
  await page.locator('.result.selected').waitFor()
  await page.keyboard.press('Enter')
  await page.waitForURL((url) => url.pathname !== '/docs/')
  expect(page.url()).toContain(path)
})

test('search results show an excerpt, even for the playground page', async () => {
  const page = await visit('/docs/')
  await page.keyboard.press('Control+k')
  await page.getByRole('searchbox').fill('updates$ pipe')
  const excerpt = page.locator('.result[href*="playground.html#write-a-pipe"] .excerpt')
  expect(await excerpt.textContent()).toContain('Enter a single JavaScript expression')
})

test('the home page shows the first program and the top of the playground above the fold on a laptop', async () => {
  const page = await visit('/', { viewport: { width: 1440, height: 800 } })
  const program = (await page.locator('.language-js').first().boundingBox())!
  const stage = (await page.locator('.playground .stage').boundingBox())!
  expect(program.y + program.height).toBeLessThan(stage.y)
  expect(stage.y).toBeLessThan(700)
})

test('the sidebar is at least 200 px wide at common laptop screen sizes', async () => {
  const page = await visit('/docs/')
  for (const width of [1280, 1440, 1470, 1512, 1728]) {
    await page.setViewportSize({ width, height: 900 })
    const box = await page.locator('#VPSidebarNav').boundingBox()
    expect(box?.width).toBeGreaterThanOrEqual(200)
  }
})

test('the API reference lists the main types first, and links createGossip to GossipOptions', async () => {
  const page = await visit('/docs/api/grapevine-rx.html')
  const ids = await page.locator('main h3').evaluateAll((headings) => headings.map(({ id }) => id))
  expect(ids.slice(0, 3)).toEqual(['creategossip', 'gossipoptions', 'gossip'])
  expect(await page.locator('main').textContent()).not.toContain('AllOptions')
  const link = page.locator('main blockquote').first().getByRole('link', { name: 'GossipOptions' })
  expect(await link.getAttribute('href')).toMatch(/#gossipoptions$/)
})

test('the API reference renders each error code as a separate list item', async () => {
  const page = await visit('/docs/api/grapevine-rx.messages.html')
  expect(await page.locator('main li > code:first-child').allTextContents()).toEqual(
    expect.arrayContaining(['INVALID_INPUT', 'HANDLER_FAILED', 'TIMEOUT']),
  )
})

describe.each([
  ['a desktop in light mode', { colorScheme: 'light' }],
  ['a phone in dark mode', { ...phone, colorScheme: 'dark' }],
] as const)('on %s,', (_screen, options) => {
  test.each([
    '/',
    '/docs/playground.html',
    '/docs/guides/getting-started.html',
    '/docs/concepts/gossip-and-phi.html',
    '/docs/api/grapevine-rx.jobs.html',
  ])('%s meets WCAG 2.1 AA and has no horizontal overflow', async (path) => {
    const page = await visit(path, { ...options, reducedMotion: 'reduce' })
    await page.addScriptTag({ path: 'node_modules/axe-core/axe.min.js' })
    const { violations } = await page.evaluate(() =>
      (window as unknown as { axe: typeof Axe }).axe.run({ runOnly: ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa'] }),
    )
    expect(violations.flatMap(({ id, nodes }) => nodes.map(({ html }) => `${id}: ${html}`))).toEqual([])
    expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBeLessThanOrEqual(
      page.viewportSize()!.width,
    )
  })
})
