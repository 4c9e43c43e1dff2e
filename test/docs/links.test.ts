import { readdirSync } from 'node:fs'
import { anchors, codeSpans, exists, foldersIn, isGenerated, links, pages, read, rowsUnder, target } from './support.js'

/**
 * Returns the inline code spans that name a file or folder in this repository. Skips paths with the `NAME` placeholder.
 */
const paths = (markdown: string): string[] =>
  codeSpans(markdown).filter((span) =>
    /^(?!.*NAME)(?:src|test|docs|examples|scripts|bench)\/[\w./-]+$|^\.[\w-]+\/run$/.test(span),
  )

describe.each(pages)('%s', (page) => {
  const markdown = read(page)

  it('has no broken links in a fresh clone', () => {
    const broken = links(markdown).filter((link) => {
      const to = target(page, link)
      if (to === undefined) return false
      if (isGenerated(to.path) || !exists(to.path)) return true
      return to.anchor !== undefined && !anchors(read(to.path)).has(to.anchor)
    })
    expect(broken).toEqual([])
  })

  it('mentions only files that exist', () => {
    expect(paths(markdown).filter((path) => !isGenerated(path) && !exists(path))).toEqual([])
  })

  it('mentions only commands that exist', () => {
    const { scripts } = JSON.parse(read('package.json')) as { scripts: Record<string, string> }
    const named = [...markdown.matchAll(/npm run ([\w:-]+)/g)].map(([, script = '']) => script)
    expect(named.filter((script) => scripts[script] === undefined)).toEqual([])
    const tested = [...markdown.matchAll(/npx (?:jest|tsx) ((?:[\w./-]+ ?)+)/g)].flatMap(([, args = '']) =>
      args.trim().split(' '),
    )
    const ours = tested.filter((path) => path.includes('/') && !path.includes('NAME'))
    expect(ours.filter((path) => !exists(path))).toEqual([])
  })
})

/** Lists the source and configuration files under a folder, without hidden folders, which hold build caches. */
const codeIn = (folder: string): string[] =>
  readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const path = `${folder}/${entry.name}`
    if (isGenerated(path)) return []
    if (entry.isDirectory()) return entry.name.startsWith('.') ? [] : codeIn(path)
    return /\.([cm]?[jt]s|vue|html|ya?ml|sh)$/.test(path) ? [path] : []
  })

test('code mentions only pages and anchors that exist in docs', () => {
  const folders = ['src', 'test', 'scripts', 'bench', 'examples', 'docs', '.github']
  const files = [...folders.flatMap(codeIn), '.ci/run', '.prettierignore']
  const madeUp = 'docs/wrong.md' // by compile.slow.test.ts
  const mentions = files.flatMap((file) =>
    [...read(file).matchAll(/\b(docs\/[\w./-]+\.md)(?:#([\w-]+))?/g)].map(([text, path = '', anchor]) => ({
      where: `${file}: ${text}`,
      path,
      anchor,
    })),
  )
  const broken = mentions.filter(({ path, anchor }) => {
    if (isGenerated(path) || path === madeUp) return false
    return !exists(path) || (anchor !== undefined && !anchors(read(path)).has(anchor))
  })
  expect(mentions).not.toEqual([])
  expect(broken.map(({ where }) => where)).toEqual([])
})

const linkedFrom = (page: string): string[] => links(read(page)).flatMap((link) => target(page, link)?.path ?? [])

test('every page in docs is listed in the user index or the internals index', () => {
  const indexes = ['docs/README.md', 'docs/internals/README.md']
  const listed = [...indexes, ...indexes.flatMap(linkedFrom)]
  expect(pages.filter((page) => page.startsWith('docs/') && !listed.includes(page))).toEqual([])
})

const manifest = JSON.parse(read('package.json')) as { version: string; exports: object; files: string[] }

test('pages shipped in the package link only to files that are also shipped', () => {
  const isPacked = (path: string) =>
    /^(docs\/(?!(internals|site)\/)|(README|SECURITY|CHANGELOG)\.md$|LICENSE$)/.test(path) ||
    manifest.files.includes(path)
  const outside = (page: string) => linkedFrom(page).flatMap((path) => (isPacked(path) ? [] : `${page}: ${path}`))
  expect(pages.filter(isPacked).flatMap(outside)).toEqual([])
})

test('install commands name the current tarball, and their pages link to the getting started guide', () => {
  const guide = 'docs/guides/getting-started.md'
  const installedBy = (page: string) => read(page).match(/(?<=(?:npm install|cp) [^`\n]*)grapevine-rx[^\s`)]*/g) ?? []
  const installing = pages.filter((page) => page !== guide && installedBy(page).length > 0)
  expect([...new Set(installing.flatMap(installedBy))]).toEqual([`grapevine-rx-${manifest.version}.tgz`])
  expect(installing.filter((page) => !linkedFrom(page).includes(guide))).toEqual([])
})

test('docs/reference/api.md lists every entry point', () => {
  const listed = rowsUnder(read('docs/reference/api.md'), /^entry point$/i).map(([name]) => name)
  const paths = Object.keys(manifest.exports).filter((path) => path !== './package.json')
  expect(listed).toEqual(paths.map((path) => path.replace('.', 'grapevine-rx')))
})

describe('docs/internals/architecture.md', () => {
  it('lists every folder in src/gossip/core', () => {
    const named = rowsUnder(read('docs/internals/architecture.md'), /^folder/).map(([folder]) => folder)
    expect(named).toEqual(expect.arrayContaining(foldersIn('src/gossip/core')))
  })
})
