import { emitKeypressEvents, type Key } from 'node:readline'
import type { ReadStream } from 'node:tty'
import { auditTime, EMPTY, finalize, fromEvent, merge, Observable, startWith, takeWhile, tap, timer } from 'rxjs'
import { perform } from '../../../lib/pure/operators.js'
import { formatShare } from '../../../features/common/words.js'
import { clusterCommand, type ClusterFlags, observe } from '../cluster.js'
import type { AddCommand } from '../command.js'
import { type FilterFlags, memberFilter, membersOf, withFilters } from './members.js'
import { askMembers$, type TopMember, TopView } from './top-view.js'

const refreshMs = 500
/** How long to collect events before redrawing, so that a burst causes only one redraw. */
const collectMs = 20
const minColumns = 30
const minRows = 6

/**
 * Switches to the alternate screen, hides the cursor, and disables wrapping so wide characters can't break the layout.
 */
const enterScreen = '\u001b[?1049h\u001b[?25l\u001b[?7l'
const leaveScreen = '\u001b[?7h\u001b[?25h\u001b[?1049l'
const home = '\u001b[H'
const clearLine = '\u001b[2K'

const description = `Shows a running cluster's members, jobs and recent events. Failed members come first, and filters only apply to members. Scroll with the arrow keys and press q to quit.

Empty columns are hidden. The first five columns below are fetched directly from each member, so they are blank for unreachable members.
  LAG      longest wait for a peer's writes
  MSG/S    messages sent and received, including gossip
  REQ/S    requests made by the application
  ERRORS   how many of those requests have failed since startup
  RELAYED  live peers it cannot connect to directly
  OWNS     share of keys assigned by gossip.owner (within --role, if given)`

export const top: AddCommand = (program, environment) =>
  withFilters(clusterCommand(program, 'top'))
    .summary('show a live view of the cluster')
    .description(description)
    .action(async (flags: ClusterFlags & FilterFlags) => {
      const { stdin, stdout } = environment
      const isSelected = memberFilter(flags)
      if (!stdout.isTTY) throw new Error('"top" needs a terminal; use "members" or "watch" when redirecting output')
      const size = () => ({ width: stdout.columns ?? 80, height: stdout.rows ?? 24 })
      if (size().width < minColumns || size().height < minRows) {
        throw new Error(`"top" needs a terminal of at least ${minColumns} columns and ${minRows} rows`)
      }
      await observe(flags, environment, (observer) => {
        const { gossip } = observer
        const view = new TopView(flags.cluster, observer, !process.env.NO_COLOR)
        const draw = (): void => {
          const owners = new Set(gossip.owners('', { role: flags.role }))
          const members = membersOf(gossip, isSelected).map((member): TopMember => {
            const share = owners.has(member.name) ? formatShare(owners.size) : undefined
            return { ...member, share }
          })
          const lines = view.lines(members, size(), Date.now())
          stdout.write(home + lines.map((line) => clearLine + line).join('\r\n'))
        }
        const presses$: Observable<string> = stdin?.isTTY === true ? keyPresses(stdin) : EMPTY
        stdout.write(enterScreen)
        return merge(
          presses$.pipe(tap((key) => view.scroll(key))),
          gossip.membership$.pipe(tap((event) => view.add(event))),
          askMembers$(observer, view),
          fromEvent(process, 'SIGWINCH'),
          timer(0, refreshMs),
        ).pipe(
          takeWhile((change) => change !== 'q'),
          auditTime(collectMs),
          startWith(undefined),
          perform(draw),
          finalize(() => stdout.write(leaveScreen)),
        )
      })
    })

/** Emits the name of each pressed key. Ctrl-C doesn't raise a signal in raw mode, so it's mapped to `q`. */
function keyPresses(stdin: ReadStream): Observable<string> {
  return new Observable((subscriber) => {
    const onKey = (_: unknown, { name = '', ctrl }: Key): void => subscriber.next(ctrl && name === 'c' ? 'q' : name)
    emitKeypressEvents(stdin)
    stdin.setRawMode(true).on('keypress', onKey)
    return () => stdin.off('keypress', onKey).setRawMode(false).pause()
  })
}
