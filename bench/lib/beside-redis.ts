import { markdown, ratio } from './report.js'

/** A row of the README's table, and the row of a benchmark that it repeats. */
interface Excerpt {
  readonly title: string
  readonly page: string
  /** Finds the row. If several tables of the page have it, the last one counts. */
  readonly row: string
  readonly isMoreBetter?: boolean
}

const state = 'docs/reference/benchmarks.md'
const socketIo = 'docs/guides/socket.io.md'

const excerpts: readonly Excerpt[] = [
  { title: 'one write arrives', page: state, row: 'latency of a single write' },
  { title: '100,000 writes arrive', page: state, row: '100,000 writes until visible everywhere' },
  { title: 'a new process copies 30,000 values', page: state, row: 'catching up with 30,000 entries' },
  { title: 'Socket.IO: events per second', page: socketIo, row: 'messages per second', isMoreBetter: true },
]

/** The table of the README. It only repeats figures of other pages, so that it cannot contradict them. */
export const besideRedis = (read: (page: string) => string): string =>
  markdown(
    ['', 'grapevine-rx', 'Redis', 'better'],
    excerpts.map(({ title, page, row, isMoreBetter = false }) => {
      const ours = figure(read(page), row, /^(grapevine-rx|ours)$/)
      const redis = figure(read(page), row, /^Redis$/)
      const advantage = (parseFloat(redis) / parseFloat(ours)) ** (isMoreBetter ? -1 : 1)
      const factor = Math.max(advantage, 1 / advantage)
      // Runs differ by more than a tenth.
      const better = factor < 1.1 ? 'neither' : `${advantage > 1 ? 'grapevine-rx' : 'Redis'}, ${ratio(factor)}`
      return [title, ours, redis, better]
    }),
  )

/** A cell of a table: a median and its range. */
const figure = (page: string, row: string, column: RegExp): string => {
  const found = (page.match(/(?:^\|.*\n)+/gm) ?? []).flatMap((table) => {
    const [header = [], ...rows] = table.split('\n').map((line) => line.split('|').map((cell) => cell.trim()))
    return rows.find(([, title]) => title?.startsWith(row))?.[header.findIndex((cell) => column.test(cell))] ?? []
  })
  if (found.length === 0) throw new Error(`no table has the row "${row}" and the column ${column}`)
  return found.at(-1)!
}
