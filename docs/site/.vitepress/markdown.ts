// Lets the Markdown that GitHub shows work unchanged on the site.
import { posix } from 'node:path'
import type { MarkdownOptions, MarkdownRenderer } from 'vitepress'
import { attachments, withIndex } from './pages.js'

/** The anchor that GitHub gives to a heading. */
const slugify = (heading: string): string =>
  heading
    .toLowerCase()
    .replace(/[^\p{L}\p{N} _-]/gu, '')
    .replaceAll(' ', '-')

/** The parts of the README from its beginning to its row of links. */
const firstParts =
  /^(?<summary>[^]*?)(?<program>```js[^]*?)(?<pictureAndDemo><!-- playground -->[^]*?)<!-- links -->(?<links>[^]*?)<!-- end -->/

/** The summary and the links stand beside the first program, so that the playground fits on the first screen, too. */
const arrangeFirstScreen = (md: MarkdownRenderer): void =>
  md.core.ruler.before('block', 'first-screen', (state) => {
    const columns = '<div class="first-screen"><div>\n\n$<summary>$<links></div><div>\n\n$<program></div></div>'
    state.src = state.src.replace(firstParts, `${columns}\n\n$<pictureAndDemo>`)
  })

const replacePictureWithPlayground = (md: MarkdownRenderer): void =>
  md.core.ruler.before('block', 'playground', (state) => {
    state.src = state.src.replace(/<!-- playground -->[^]*?<!-- end -->/, '<ClusterPlayground />')
  })

/** A clone lacks the generated pages, so docs/reference/api.md only names them. The site has them, and links to them. */
const linkGeneratedPages = (md: MarkdownRenderer): void =>
  md.core.ruler.before('block', 'generated', (state) => {
    state.src = state.src.replace(/`(docs\/api\/[\w.#-]+)`/g, '[$&](/$1)')
  })

const adjustLinks = (md: MarkdownRenderer): void =>
  md.core.ruler.push('links', ({ tokens, env }) => {
    const { relativePath = '' } = env as { relativePath?: string }
    for (const link of tokens.flatMap(({ children }) => children ?? []).filter(({ type }) => type === 'link_open')) {
      const href = link.attrGet('href') ?? ''
      const isAttachment = attachments.includes(posix.join(posix.dirname(relativePath), href))
      link.attrSet('href', isAttachment ? `${href}.txt` : withIndex(href))
    }
  })

/** A table without a longer cell keeps its columns on a phone. */
const maxShortCellLength = 30

/** Gives each cell of a wide table the name of its column, which the style sheet shows on a phone. */
const labelCells = (md: MarkdownRenderer): void =>
  md.core.ruler.push('cells', ({ tokens }) => {
    tokens.forEach(({ type }, start) => {
      if (type !== 'table_open') return
      const end = tokens.findIndex((token, index) => index > start && token.type === 'table_close')
      const table = tokens.slice(start, end)
      const texts = table.filter((token) => token.type === 'inline').map(({ content }) => content.replaceAll('`', ''))
      if (texts.every((text) => text.length <= maxShortCellLength)) return
      const columnCount = table.filter((token) => token.type === 'th_open').length
      const cells = table.filter((token) => token.type === 'td_open')
      cells.forEach((cell, index) => cell.attrSet('data-column', texts[index % columnCount] ?? ''))
    })
  })

/** Code in a sentence may contain `{{`, which Vue would evaluate. */
const protectInlineCode = (md: MarkdownRenderer): void => {
  md.renderer.rules.code_inline = (tokens, index) =>
    `<code v-pre>${md.utils.escapeHtml(tokens[index]?.content ?? '')}</code>`
}

export const markdown: MarkdownOptions = {
  anchor: { slugify },
  attrs: { disable: true },
  theme: { light: 'github-light-high-contrast', dark: 'github-dark-default' },
  config: (md) => {
    md.use(arrangeFirstScreen)
      .use(replacePictureWithPlayground)
      .use(linkGeneratedPages)
      .use(adjustLinks)
      .use(labelCells)
      .use(protectInlineCode)
  },
}
