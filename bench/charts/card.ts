import { element, type Svg, titleOf } from './svg.js'

/** The width of a card, narrow enough to stay legible on a phone. */
export const cardWidth = 400

/** Scales a card up on screens that have room for it. */
const zoom = 1.2

/** The card's stylesheet. The `muted`, `grid`, `blue`, `green` and `red` classes set `currentColor`. */
const style =
  'svg{color:#1f2430}.card{fill:#f6f7f9}.muted{color:#5c6370}.grid{color:#d8dce3}' +
  '.blue{color:#0b66c2}.green{color:#0a7a55}.red{color:#c2410c}' +
  '@media(prefers-color-scheme:dark){svg{color:#e6e8ec}.card{fill:#23262d}.muted{color:#a4abb8}.grid{color:#3e434e}' +
  '.blue{color:#6cb6ff}.green{color:#4cd0a0}.red{color:#ff9466}}' +
  'text,circle{fill:currentColor}line,polyline{stroke:currentColor}'

/**
 * Draws a narrow SVG that adapts to light or dark mode. It has its own background, because the page's theme may differ
 * from the system's.
 */
export const card = (height: number, title: string, ...children: readonly Svg[]): Svg =>
  element(
    'svg',
    {
      xmlns: 'http://www.w3.org/2000/svg',
      viewBox: `0 0 ${cardWidth} ${height}`,
      width: cardWidth * zoom,
      height: height * zoom,
      'font-family': 'system-ui, sans-serif',
      'font-size': 14,
    },
    titleOf(title),
    element('style', {}, style),
    element('rect', { class: 'card', width: cardWidth, height, rx: 12 }),
    ...children,
  ) + '\n'
