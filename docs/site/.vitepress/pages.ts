// The site serves the package's Markdown pages at the same paths. Their order comes from docs/README.md.
import { readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { DefaultTheme } from 'vitepress'

export const root = fileURLToPath(new URL('../../..', import.meta.url))
export const cacheDir = join(root, 'docs/site/.vitepress/cache')

const read = (path: string): string => readFileSync(join(root, path), 'utf8')
const manifest = JSON.parse(read('package.json')) as { files: string[] }

/** Markdown files that aren't meant for users, and are left out of the site. */
export const otherFiles = ['CONTRIBUTING.md', 'THIRD-PARTY-NOTICES.md', 'docs/{internals,site}/**', '!(docs)/**/*.md']

/** Non-Markdown files that the docs link to. They're served as .txt so that browsers display them. */
export const attachments = [
  'LICENSE',
  'docs/operations/alerts.yml',
  'docs/operations/grafana.json',
  ...manifest.files.filter((path) => path.endsWith('.ts')),
]

/** Renames README.md to index.md in a path. GitHub shows a folder's README, but a web server looks for its index. */
export const withIndex = (path: string): string => path.replace(/(^|\/)README\.md/, '$1index.md')

const linksIn = (page: string, text: string): DefaultTheme.SidebarItem[] =>
  [...text.matchAll(/\[([^\]]+)\]\(([^)#]+\.md)\)/g)].map(([, title = '', path = '']) => ({
    text: title.replaceAll('`', ''),
    link: withIndex(posix.join('/', posix.dirname(page), path)),
  }))

/** The sidebar groups: one per heading in docs/README.md, with an entry for the first link in each list item. */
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
