// The site has the pages of the package, at the same paths. docs/README.md decides their order.
import { readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { DefaultTheme } from 'vitepress'

export const root = fileURLToPath(new URL('../../..', import.meta.url))
export const cacheDir = join(root, 'docs/site/.vitepress/cache')

/** The Markdown files of the repository that are not for users. */
export const otherFiles = ['CONTRIBUTING.md', 'THIRD-PARTY-NOTICES.md', 'docs/{internals,site}/**', '!(docs)/**/*.md']

/** Pages link to these files. The site has them as text, so that a browser shows them. */
export const attachments = [
  'LICENSE',
  'docs/operations/alerts.yml',
  'docs/operations/grafana.json',
  'examples/caches/recipes.ts',
  'examples/io-ts-and-fp-ts.ts',
  'src/gossip/core/protocol.ts',
]

/** GitHub opens a folder with its README, and a web server with its index. */
export const withIndex = (path: string): string => path.replace(/(^|\/)README\.md/, '$1index.md')

const linksIn = (page: string, text: string): DefaultTheme.SidebarItem[] =>
  [...text.matchAll(/\[([^\]]+)\]\(([^)#]+\.md)\)/g)].map(([, title = '', path = '']) => ({
    text: title.replaceAll('`', ''),
    link: withIndex(posix.join('/', posix.dirname(page), path)),
  }))

const read = (page: string): string => readFileSync(join(root, page), 'utf8')

/** Each heading of the index is a group, and the first link of each of its lines is a page. */
const groups = read('docs/README.md')
  .split(/^## /m)
  .slice(1)
  .map((section) => {
    const [text = '', ...lines] = section.split('\n')
    const listed = lines.filter((line) => line.startsWith('- '))
    return { text, items: listed.flatMap((line) => linksIn('docs/README.md', line).slice(0, 1)) }
  })

export const sidebar: DefaultTheme.Sidebar = {
  '/docs/api/': [
    { text: 'All guides', link: '/docs/' },
    { text: 'API reference', link: '/docs/api/', items: linksIn('docs/api/README.md', read('docs/api/README.md')) },
  ],
  '/': groups,
}
