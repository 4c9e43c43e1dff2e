// Markdown plugins that let the same files render on both GitHub and the site.
import { posix } from 'node:path'
import type { MarkdownOptions, MarkdownRenderer } from 'vitepress'
import { attachments, withIndex } from './pages.js'

/** Returns the anchor that GitHub generates for a heading. */
const slugify = (heading: string): string =>
  heading
    .toLowerCase()
    .replace(/[^\p{L}\p{N} _-]/gu, '')
    .replaceAll(' ', '-')

/** Matches the README from its start to the end of the playground's picture. */
const firstParts =
  /^(?<summary>[^]*?)(?<before>\n## [^]*?)(?<program>```js[^]*?\n```\n)(?<after>[^]*?)(?<picture><!-- playground -->[^]*?<!-- end -->)/

/**
 * Puts the README's summary next to its first program, so the playground also fits above the fold. The commands follow
 * the playground.
 */
const arrangeFirstScreen = (md: MarkdownRenderer): void =>
  md.core.ruler.before('block', 'first-screen', (state) => {
    if (!state.src.includes('<!-- playground -->')) return
    const columns = '<div class="first-screen"><div>\n\n$<summary>\n</div><div>\n\n$<program>\n</div></div>'
    state.src = state.src.replace(firstParts, `${columns}\n\n$<picture>\n$<before>$<after>`)
  })

const replacePictureWithPlayground = (md: MarkdownRenderer): void =>
  md.core.ruler.before('block', 'playground', (state) => {
    state.src = state.src.replace(/<!-- playground -->[^]*?<!-- end -->/, '<ClusterPlayground />')
  })

/**
 * Turns `docs/api/...` paths into links. The source (docs/reference/api.md) can't link to these pages, because they're
 * generated and don't exist in a fresh clone.
 */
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

/** A table keeps its column layout on phones if none of its cells is longer than this. */
const maxShortCellLength = 30

/** Labels each cell of a wide table with its column heading, which the stylesheet displays on phones. */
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

/** Stops Vue from treating `{{` in inline code as an interpolation. */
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
