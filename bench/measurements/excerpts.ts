import { markdown, paragraphs } from '../lib/report.js'

/** Says how the measurements page shortens a report. Each pattern is optional. */
interface Excerpt {
  /** Omits the tables whose first heading matches. */
  readonly omitTables?: RegExp
  /** Omits the rows in which any cell matches. */
  readonly omitRows?: RegExp
  readonly omitColumns?: RegExp
  /** Keeps the paragraphs that match, because they hold results or tell tables apart. */
  readonly keepText?: RegExp
}

const kubernetes: Excerpt = { omitColumns: /^(lost saves|lost writes|wrong runs)$/ }
const soak: Excerpt = { omitColumns: /growth$/, keepText: /^\*\*/ }

/**
 * The excerpts, by the name of their block. Several benchmarks measure an idle node, with different setups. The page
 * takes idle CPU only from `serf`, and idle traffic only from `scale` (simulated) and `large-cluster` (real sockets).
 */
const excerpts: Readonly<Record<string, Excerpt>> = {
  state: { omitColumns: /\/ Redis$/, omitRows: /^CPU for 10,000/, keepText: /^With an 80 ms/ },
  messages: { omitColumns: /^(compared with|allocated)/, omitTables: /^for \d/ },
  nestjs: { omitColumns: /^(compared with|allocated)/ },
  'socket-io': { omitColumns: /\/ Redis$/, omitTables: /^between servers/ },
  'socket-io-rooms': { omitColumns: /\/ Redis sharded$|^no adapter$/ },
  pages: { omitRows: /^floor$/ },
  host: { omitRows: /^the same with|room with half|it recovers/ },
  members: { omitRows: /io-ts/ },
  writer: { omitRows: /^(writes requested|most keys waiting|heap (before|after))$/ },
  import: { omitRows: /\/ RxJS$/ },
  idle: { omitColumns: /^CPU/ },
  security: { omitColumns: /^CPU|memory$/ },
  restart: { omitRows: /in memory$|^`(nodemon|tsx watch)`$/, omitColumns: /^(added|warnings)$/ },
  cluster: { omitRows: /idle node$|^samples/ },
  growth: { omitRows: /traffic|its processes$|^completed/, keepText: /^\*\*/ },
  'large-cluster': { omitRows: /^at rest: CPU|^with writes: sockets/ },
  'slow-clocks': { omitRows: /^at rest|^with writes: sockets/ },
  serf: { omitColumns: /^ratio$/ },
  charts: { omitColumns: /^idle traffic/ },
  jest: { omitRows: /with (3|10) nodes$/, keepText: /:$/ },
  deploys: { ...kubernetes, keepText: /^On Kubernetes/ },
  machines: kubernetes,
  soak,
  'soak-store': soak,
  'soak-processes': { omitColumns: /^ratio$|^idle/, keepText: /^\*\*|^Checked/ },
}

/** Matches the range that `medianAndRange` appends to a median. */
const range = / \([\d.]+ to [\d.]+\)/

const cellsOf = (line: string): string[] =>
  line
    .split('|')
    .slice(1, -1)
    .map((cell) => cell.trim().replace(range, ''))

const shortTable = (table: string, { omitTables, omitRows, omitColumns }: Excerpt): string[] => {
  const [header = [], , ...rows] = table.split('\n').map(cellsOf)
  if (omitTables?.test(header[0]!)) return []
  const keptCells = (row: readonly string[]): string[] => row.filter((_, i) => !omitColumns?.test(header[i]!))
  const keptRows = rows.filter((row) => !row.some((cell) => omitRows?.test(cell)))
  return [markdown(keptCells(header), keptRows.map(keptCells))]
}

/**
 * Shortens a report to its charts and main figures. Paragraphs are left out by default, because the page describes
 * each method itself.
 */
export const excerptOf = (name: string, report: string): string => {
  const excerpt = excerpts[name] ?? {}
  const parts = report.split('\n\n').flatMap((part) => {
    if (part.startsWith('|')) return shortTable(part, excerpt)
    return part.startsWith('![') || excerpt.keepText?.test(part) ? [part] : []
  })
  return paragraphs(...parts)
}
