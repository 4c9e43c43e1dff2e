import { anchors, codeSpans, exists, foldersIn, pages, prose, read, rowsUnder, target } from './support.js'

const links = (markdown: string): string[] =>
  [...prose(markdown).matchAll(/\]\(([^)\s]+)\)/g)].map(([, link = '']) => link)

/** Code spans that name a file or folder of this repository; `NAME` stands for any name. */
const paths = (markdown: string): string[] =>
  codeSpans(markdown).filter((span) =>
    /^(?!.*NAME)(?:src|test|docs|examples|scripts|bench)\/[\w./-]+$|^\.[\w-]+\/run$/.test(span),
  )

describe.each(pages)('%s', (page) => {
  const markdown = read(page)

  it('has links that lead somewhere', () => {
    const broken = links(markdown).filter((link) => {
      const to = target(page, link)
      if (to === undefined) return false
      if (!exists(to.path)) return true
      return to.anchor !== undefined && !anchors(read(to.path)).has(to.anchor)
    })
    expect(broken).toEqual([])
  })

  it('names files that exist', () => {
    expect(paths(markdown).filter((path) => !exists(path))).toEqual([])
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

test('the index docs/README.md links to every page in docs', () => {
  const index = 'docs/README.md'
  const linked = [index, ...links(read(index)).map((link) => target(index, link)?.path)]
  expect(pages.filter((page) => page.startsWith('docs/') && !linked.includes(page))).toEqual([])
})

describe('docs/internals/architecture.md', () => {
  it('has every folder of the core', () => {
    const named = rowsUnder(read('docs/internals/architecture.md'), /^folder/).map(([folder]) => folder)
    expect(named).toEqual(expect.arrayContaining(foldersIn('src/core')))
  })
})
