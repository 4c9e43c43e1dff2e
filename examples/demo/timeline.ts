import { styleText } from 'node:util'
import type { Failure } from 'grapevine-rx'
import type { Report } from './messages.js'

export const names = ['ada', 'bob', 'cleo', 'dan', 'eve'] as const
export type Name = (typeof names)[number]

const colors = {
  ada: 'cyan',
  bob: 'yellow',
  cleo: 'green',
  dan: 'magenta',
  eve: 'blue',
} as const satisfies Record<Name, string>

/** Returns a process's name in its colour. */
export const called = (name: string): string => styleText(colors[name as Name], name)

/** Prints events in the order the parent receives them, timed by the parent's clock. */
export class Timeline {
  readonly #bornMs = performance.now()
  #mark: { readonly atMs: number; readonly words: string } | undefined

  chapter(title: string, explanation: string): void {
    this.#mark = undefined
    console.log(`\n${styleText('bold', title)}\n${styleText('dim', explanation)}`)
  }

  /** Sets the reference point for later reports, which are printed with "N ms after `words`". */
  mark(atMs: number, words: string): void {
    this.#mark = { atMs, words }
  }

  line(name: Name, text: string, atMs = performance.now()): void {
    const elapsed = `${((atMs - this.#bornMs) / 1000).toFixed(3)} s`.padStart(9)
    console.log(`${styleText('dim', elapsed)}  ${styleText(colors[name], name.padEnd(4))}  ${text}`)
  }

  /** Prints a report from a process. */
  saw(name: Name, report: Report, atMs: number): void {
    const text = describe(report)
    if (text === undefined) return
    const sinceMs = Math.round(atMs - (this.#mark?.atMs ?? 0))
    const bare = this.#mark === undefined || report.kind === 'diagnostic'
    const suffix = bare ? '' : `${sinceMs} ms after ${this.#mark?.words}`
    this.line(name, suffix === '' ? text : `${pad(text, 53)}${styleText('dim', suffix)}`, atMs)
  }
}

function evidenceOf({ evidence: { unreachableFrom, unansweredBy }, silentForMs }: Failure): string {
  if (unreachableFrom.length > 1) return `${unreachableFrom.length} nodes cannot connect`
  if (unreachableFrom.length === 1) return '1 node cannot connect'
  if (unansweredBy.length > 1) return `${unansweredBy.length} nodes get no answer`
  if (unansweredBy.length === 1) return '1 node gets no answer'
  return `${(silentForMs / 1000).toFixed(1)} s of silence`
}

/** Formats a report, or returns `undefined` if it shouldn't be printed. */
function describe(report: Report): string | undefined {
  switch (report.kind) {
    case 'started':
      return `listens on ${report.host}:${report.port}`
    case 'membership': {
      const { event } = report
      const peer = called(event.peer)
      if (event.kind === 'joined') return `discovers ${peer}`
      if (event.kind !== 'failed') return `sees that ${peer} has ${event.kind}`
      return `${styleText('red', 'marks')} ${peer} ${styleText('red', 'failed')}: phi ${event.phi.toFixed(1)}, ${evidenceOf(event)}`
    }
    case 'update': {
      const { change, peer, key, value } = report
      if (change === 'set') return `receives ${called(peer)}'s ${key}: ${styleText('bold', JSON.stringify(value))}`
      return `sees ${called(peer)}'s ${key} ${change === 'expired' ? 'expire' : 'deleted'}`
    }
    case 'diagnostic':
      return styleText('dim', `logs: ${shorten(report.message)}`)
    case 'gone':
      return 'has left'
    case 'ready':
    case 'looked':
      return undefined
  }
}

const shorten = (text: string): string => (text.length > 60 ? `${text.slice(0, 59)}…` : text)

/** Pads a string to a visible width, ignoring colour codes. */
export function pad(text: string, width: number): string {
  // eslint-disable-next-line no-control-regex -- colours are control characters
  const visible = text.replace(/\u001b\[\d+m/g, '').length
  return text + ' '.repeat(Math.max(1, width - visible))
}
