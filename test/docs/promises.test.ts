// Keeps docs/internals/promises.md true: each quote is on its page, and each test is in its file.
import { exists, pages, read, target } from './support.js'

const list = 'docs/internals/promises.md'

/** Without links, emphasis, code marks and escapes, so that a quote does not depend on them. */
const plain = (text: string): string =>
  text
    .replace(/\]\([^)\s]*\)/g, '')
    .replace(/[[\]*_`\\]/g, '')
    .replace(/\s+/g, ' ')

const sections = read(list)
  .split(/^## /m)
  .slice(1)
  .map((section) => ({
    page: target(list, /\]\((.*?)\)/.exec(section)![1]!)!.path,
    promises: section.match(/^- .*/gm) ?? [],
  }))

test('the list of promises has a section for the README, SECURITY.md and each guide', () => {
  const promising = pages.filter((page) => /^(README|SECURITY|docs\/guides)/.test(page))
  expect(sections.map(({ page }) => page).sort()).toEqual(promising.sort())
})

test.each(sections)('each listed promise of $page is on that page, and has a test', ({ page, promises }) => {
  const text = plain(read(page))
  const problems = promises.flatMap((line) => {
    const [, quote = '', file = '', titles = ''] = /^- "(.+?)" — `(.+?)`: (.+)$/.exec(line) ?? []
    const path = exists(file) ? file : `test/${file}.test.ts`
    if (quote === '' || !exists(path)) return `no such file, or not in the form of the list: ${line}`
    if (!text.includes(plain(quote))) return `the page does not say "${quote}"`
    const source = plain(read(path))
    return titles.split(' › ').flatMap((title) => (source.includes(plain(title)) ? [] : `${path} lacks "${title}"`))
  })
  expect(problems).toEqual([])
})
