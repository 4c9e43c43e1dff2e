import { emitKeypressEvents, type Key } from 'node:readline'
import type { ReadStream } from 'node:tty'
import { auditTime, EMPTY, fromEvent, merge, Observable, takeUntil, takeWhile, tap, timer } from 'rxjs'
import { formatDuration } from '../../core/lib/clock.js'
import type { MembershipEvent } from '../../index.js'
import { clusterCommand, type ClusterFlags, observe, replyTimeoutMs, type Source } from '../cluster.js'
import { type AddCommand, whenAborted } from '../command.js'
import { type FilterFlags, memberFilter, withFilters } from '../filters.js'
import { lineOf } from '../text.js'
import { type Member, membersOf, memberTable } from './inspect.js'

const refreshMs = 500
/** A burst of events causes one redraw. */
const collectMs = 20
const [minColumns, minRows] = [30, 6]

/** The alternate screen, without a cursor and without line wrapping: wide characters must not break the layout. */
const [enterScreen, leaveScreen] = ['\u001b[?1049h\u001b[?25l\u001b[?7l', '\u001b[?7h\u001b[?25h\u001b[?1049l']
const [home, clearLine] = ['\u001b[H', '\u001b[2K']

export const top: AddCommand = (program, { stdin, stdout, signal }) =>
  withFilters(clusterCommand(program, 'top'))
    .summary('show a live view of the cluster')
    .description(
      'Shows the members of a running cluster with their values, and the latest events. Failed members come first. ' +
        'Filters apply to the members, not to the events. The arrow keys scroll, q quits.',
    )
    .action(async (flags: ClusterFlags & FilterFlags) => {
      const isSelected = memberFilter(flags)
      if (stdout.isTTY !== true) {
        throw new Error('"top" needs a terminal; use "members" or "watch" for other outputs')
      }
      const size = () => ({ width: stdout.columns ?? 80, height: stdout.rows ?? 24 })
      if (size().width < minColumns || size().height < minRows) {
        throw new Error(`"top" needs a terminal of at least ${minColumns} columns and ${minRows} rows`)
      }
      await observe(flags, signal, async (gossip, source) => {
        const view = new TopView(flags.cluster, source, !process.env.NO_COLOR)
        const presses$: Observable<string> = stdin?.isTTY === true ? keyPresses(stdin) : EMPTY
        const changes$ = merge(
          presses$.pipe(tap((key) => view.scroll(key))),
          gossip.membership$.pipe(tap((event) => view.add(event))),
          fromEvent(process, 'SIGWINCH'),
          timer(0, refreshMs),
        ).pipe(
          takeWhile((change) => change !== 'q'),
          auditTime(collectMs),
          takeUntil(whenAborted(signal)),
        )
        stdout.write(enterScreen)
        try {
          await changes$.forEach(() => {
            const lines = view.lines(membersOf(gossip, isSelected, Date.now()), size())
            stdout.write(home + lines.map((line) => clearLine + line).join('\r\n'))
          })
        } finally {
          stdout.write(leaveScreen)
        }
      })
    })

/** The names of the pressed keys. In raw mode Ctrl-C sends no signal, so it counts as `q`. */
function keyPresses(stdin: ReadStream): Observable<string> {
  return new Observable((subscriber) => {
    const onKey = (_: unknown, { name = '', ctrl }: Key): void => subscriber.next(ctrl && name === 'c' ? 'q' : name)
    emitKeypressEvents(stdin)
    stdin.setRawMode(true).on('keypress', onKey)
    return () => stdin.off('keypress', onKey).setRawMode(false).pause()
  })
}

const maxEvents = 5
/** A narrower terminal leaves out the addresses, to make room for the values. */
const columnsForAddress = 80
const statuses = ['failed', 'alive', 'left'] as const

/** The ANSI code of each kind of line. */
const styles = { plain: 0, title: 1, quiet: 2, heading: 7, bad: 31 }
type Line = readonly [style: keyof typeof styles, text: string]

const styleOf = (kind: string): Line[0] => (kind === 'failed' ? 'bad' : kind === 'left' ? 'quiet' : 'plain')

/** The screen of `top`. */
export class TopView {
  #events: readonly Line[] = []
  #firstRow = 0
  #pageRows = 1

  constructor(
    private readonly cluster: string,
    private readonly source: Pick<Source, 'name' | 'silentForMs'>,
    private readonly hasColors: boolean,
  ) {}

  add(event: MembershipEvent): void {
    this.#events = [[styleOf(event.kind), lineOf(event, new Date())], ...this.#events.slice(0, maxEvents - 1)]
  }

  scroll(key: string): void {
    const steps: Record<string, number> = { up: -1, down: 1, pageup: -this.#pageRows, pagedown: this.#pageRows }
    this.#firstRow += steps[key] ?? 0
  }

  /** One line for each row of the terminal. */
  lines(members: readonly Member[], { width, height }: { width: number; height: number }): string[] {
    const events = this.#events.slice(0, Math.floor(height / 4))
    const below: Line[] = events.length === 0 ? [] : [['heading', 'EVENTS'], ...events]
    this.#pageRows = Math.max(1, height - below.length - 3)
    this.#firstRow = Math.max(0, Math.min(this.#firstRow, members.length - this.#pageRows))
    const lines = [this.#title(members), ...this.#table(members, width), ...below, this.#footer(members.length)]
    return lines.slice(0, height).map(([style, text]) => {
      const fitted = text.length > width ? `${text.slice(0, width - 1)}…` : text.padEnd(width)
      return this.hasColors ? `\u001b[${styles[style]}m${fitted}\u001b[0m` : fitted
    })
  }

  #title(members: readonly Member[]): Line {
    const { name, silentForMs } = this.source
    if (silentForMs > replyTimeoutMs) return ['bad', `${this.cluster}: no answer for ${formatDuration(silentForMs)}`]
    const count = (wanted: string): string => `${members.filter(({ status }) => status === wanted).length} ${wanted}`
    return ['title', `${this.cluster}: ${count('alive')}, ${count('failed')}, ${count('left')}, as ${name} sees it`]
  }

  #table(members: readonly Member[], width: number): Line[] {
    const sorted = statuses.flatMap((wanted) => members.filter(({ status }) => status === wanted))
    const [heading = '', ...texts] = memberTable(sorted, { address: width >= columnsForAddress, values: true })
    const rows = sorted.map(({ status }, i): Line => [styleOf(status), texts[i] ?? ''])
    const page = Array.from({ length: this.#pageRows }, (_, i): Line => rows[this.#firstRow + i] ?? ['plain', ''])
    return [['heading', heading], ...page]
  }

  #footer(members: number): Line {
    const position = `  ↑↓ scroll  ${this.#firstRow + 1}-${this.#firstRow + this.#pageRows} of ${members}`
    return ['quiet', `q quit${members > this.#pageRows ? position : ''}`]
  }
}
