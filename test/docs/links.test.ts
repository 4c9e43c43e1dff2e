import { anchors, codeSpans, exists, foldersIn, isGenerated, links, pages, read, rowsUnder, target } from './support.js'

/** Code spans that name a file or folder of this repository; `NAME` stands for any name. */
const paths = (markdown: string): string[] =>
  codeSpans(markdown).filter((span) =>
    /^(?!.*NAME)(?:src|test|docs|examples|scripts|bench)\/[\w./-]+$|^\.[\w-]+\/run$/.test(span),
  )

describe.each(pages)('%s', (page) => {
  const markdown = read(page)

  it('has links that lead somewhere in a fresh clone', () => {
    const broken = links(markdown).filter((link) => {
      const to = target(page, link)
      if (to === undefined) return false
      if (isGenerated(to.path) || !exists(to.path)) return true
      return to.anchor !== undefined && !anchors(read(to.path)).has(to.anchor)
    })
    expect(broken).toEqual([])
  })

  it('names files that exist', () => {
    expect(paths(markdown).filter((path) => !isGenerated(path) && !exists(path))).toEqual([])
  })

  it('names commands that exist', () => {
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

const linkedFrom = (page: string): string[] => links(read(page)).flatMap((link) => target(page, link)?.path ?? [])

test('every page in docs is in the index for users or in the index of the internals', () => {
  const indexes = ['docs/README.md', 'docs/internals/README.md']
  const listed = [...indexes, ...indexes.flatMap(linkedFrom)]
  expect(pages.filter((page) => page.startsWith('docs/') && !listed.includes(page))).toEqual([])
})

test('a page of the package links only to files of the package', () => {
  const packedSources = ['examples/caches/recipes.ts', 'examples/io-ts-and-fp-ts.ts', 'src/gossip/core/protocol.ts']
  const isPacked = (path: string) =>
    /^(docs\/(?!(internals|site)\/)|(README|SECURITY|CHANGELOG)\.md$|LICENSE$)/.test(path) ||
    packedSources.includes(path)
  const outside = (page: string) => linkedFrom(page).flatMap((path) => (isPacked(path) ? [] : `${page}: ${path}`))
  expect(pages.filter(isPacked).flatMap(outside)).toEqual([])
})

const manifest = JSON.parse(read('package.json')) as { version: string; exports: object }

test('each command that installs the package names the current tarball, and its page links to the guide on that', () => {
  const guide = 'docs/guides/install.md'
  const installedBy = (page: string) => read(page).match(/(?<=(?:npm install|cp) [^`\n]*)grapevine-rx[^\s`]*/g) ?? []
  const installing = pages.filter((page) => page !== guide && installedBy(page).length > 0)
  expect([...new Set(installing.flatMap(installedBy))]).toEqual([`grapevine-rx-${manifest.version}.tgz`])
  expect(installing.filter((page) => !linkedFrom(page).includes(guide))).toEqual([])
})

test('docs/reference/api.md lists each entry point', () => {
  const listed = rowsUnder(read('docs/reference/api.md'), /^entry point$/i).map(([name]) => name)
  const paths = Object.keys(manifest.exports).filter((path) => path !== './package.json')
  expect(listed).toEqual(paths.map((path) => path.replace('.', 'grapevine-rx')))
})

describe('docs/internals/architecture.md', () => {
  it('has every folder of the core', () => {
    const named = rowsUnder(read('docs/internals/architecture.md'), /^folder/).map(([folder]) => folder)
    expect(named).toEqual(expect.arrayContaining(foldersIn('src/gossip/core')))
  })
})
