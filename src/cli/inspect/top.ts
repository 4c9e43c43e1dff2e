import { emitKeypressEvents, type Key } from 'node:readline'
import type { ReadStream } from 'node:tty'
import { auditTime, EMPTY, fromEvent, merge, Observable, takeUntil, takeWhile, tap, timer } from 'rxjs'
import type { Command } from '../command.js'
import { whenAborted } from './aborted.js'
import { clusterFlags, clusterFlagsHelp, readFlags } from './flags.js'
import { membersOf } from './members.js'
import { observe } from './observe.js'
import { TopView } from './top-view.js'

const help = `Usage: grapevine-rx top --cluster NAME --seed HOST:PORT

Shows the members of a running cluster with their values, and the latest
events. Failed members come first. The arrow keys scroll, q quits.

${clusterFlagsHelp.replace(/.*--json.*\n/, '')}
`

const refreshMs = 500
/** A burst of events causes one redraw. */
const collectMs = 20
const [minColumns, minRows] = [30, 6]

/** The alternate screen, without a cursor and without line wrapping: wide characters must not break the layout. */
const [enterScreen, leaveScreen] = ['\u001b[?1049h\u001b[?25l\u001b[?7l', '\u001b[?7h\u001b[?25h\u001b[?1049l']
const [home, clearLine] = ['\u001b[H', '\u001b[2K']

export const top: Command = async (argv, { stdin, stdout, signal }) => {
  const { values: flags } = readFlags(argv, clusterFlags, 0)
  if (flags.help) return void stdout.write(help)
  if (stdout.isTTY !== true || flags.json) {
    throw new Error('"top" needs a terminal; use "members" or "watch" for other outputs')
  }
  const size = () => ({ width: stdout.columns ?? 80, height: stdout.rows ?? 24 })
  if (size().width < minColumns || size().height < minRows) {
    throw new Error(`"top" needs a terminal of at least ${minColumns} columns and ${minRows} rows`)
  }
  await observe(flags, signal, async (gossip, source) => {
    const view = new TopView(flags.cluster ?? '', source, !process.env.NO_COLOR)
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
        const lines = view.lines(membersOf(gossip, Date.now()), size())
        stdout.write(home + lines.map((line) => clearLine + line).join('\r\n'))
      })
    } finally {
      stdout.write(leaveScreen)
    }
  })
}

/** The names of the pressed keys. In raw mode Ctrl-C sends no signal, so it counts as `q`. */
function keyPresses(stdin: ReadStream): Observable<string> {
  return new Observable((subscriber) => {
    const onKey = (_: unknown, { name = '', ctrl }: Key): void => subscriber.next(ctrl && name === 'c' ? 'q' : name)
    emitKeypressEvents(stdin)
    stdin.setRawMode(true).on('keypress', onKey)
    return () => stdin.off('keypress', onKey).setRawMode(false).pause()
  })
}
