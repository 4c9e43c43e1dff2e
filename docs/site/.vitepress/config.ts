import { copyFileSync, mkdirSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { defineConfig } from 'vitepress'
import { bundleLibrary } from './library.js'
import { markdown } from './markdown.js'
import { attachments, otherFiles, root, sidebar, withIndex } from './pages.js'

// These are set by the workflow that publishes the site.
const { SITE_BASE: base = '/', SITE_REPOSITORY_URL: repositoryUrl } = process.env

const layouts: Record<string, object> = {
  'index.md': { pageClass: 'first-page', sidebar: false, aside: false, prev: false, next: false },
  'docs/playground.md': { pageClass: 'wide-page', sidebar: false, aside: false },
}

await bundleLibrary()

export default defineConfig({
  title: 'grapevine-rx',
  description: 'Gossip membership and shared state for Node, as RxJS streams, on Scuttlebutt and phi accrual.',
  base,
  srcDir: root,
  srcExclude: otherFiles,
  rewrites: withIndex,
  metaChunk: true,
  ignoreDeadLinks: 'localhostLinks',
  markdown,
  head: [['link', { rel: 'icon', href: `${base}logo.svg` }]],
  // The largest chunk is the search index, which isn't loaded until the search dialog opens.
  vite: { publicDir: join(root, 'docs/site/public'), build: { chunkSizeWarningLimit: 2000 } },

  themeConfig: {
    logo: { src: '/logo.svg', alt: '' },
    nav: [
      { text: 'Get started', link: '/docs/guides/getting-started' },
      { text: 'Guides', link: '/docs/' },
      { text: 'Playground', link: '/docs/playground' },
      { text: 'API', link: '/docs/api/', activeMatch: '/docs/api/' },
      { text: 'Changelog', link: '/CHANGELOG' },
    ],
    socialLinks: repositoryUrl === undefined ? [] : [{ icon: 'github', link: repositoryUrl }],
    sidebar,
    outline: [2, 3],
    search: {
      provider: 'local',
      options: {
        detailedView: true,
        miniSearch: {
          searchOptions: {
            combineWith: 'AND',
            // Don't fuzzy-match short words, because changing one letter often makes a different word.
            fuzzy: (term: string) => (term.length > 4 ? 0.2 : 0),
            // Rank the API reference lower. It contains most search terms, so it would otherwise crowd out the guides.
            boostDocument: (id: string) => (id.includes('/api/') ? 0.4 : 1),
          },
        },
      },
    },
  },

  transformPageData: ({ relativePath, frontmatter }) => ({ frontmatter: { ...frontmatter, ...layouts[relativePath] } }),

  buildEnd: ({ outDir }) => {
    for (const path of attachments) {
      mkdirSync(dirname(join(outDir, path)), { recursive: true })
      copyFileSync(join(root, path), join(outDir, `${path}.txt`))
    }
  },
})
