import { formatDuration } from '../../core/lib/clock.js'
import type { MembershipEvent } from '../../index.js'
import { type Member, memberTable } from './members.js'
import { replyTimeoutMs } from './observe.js'
import type { Source } from './source.js'
import { lineOf } from './text.js'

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
