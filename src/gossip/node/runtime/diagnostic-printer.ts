import { type Clock, formatDuration } from '../../../lib/pure/clock.js'
import { type Diagnostic, diagnosticKinds } from '../contract/diagnostic.js'

const windowMs = 60_000
const maxProblemsPerWindow = 10

/** The diagnostics of one kind within one minute. */
interface PrintWindow {
  readonly startMs: number
  readonly printed: Set<string>
  suppressed: number
}

/** Where a printer writes. */
interface Log {
  /** By default, it takes all diagnostics. */
  readonly takes?: (diagnostic: Diagnostic) => boolean
  readonly write: (diagnostic: Diagnostic) => void
}

/**
 * Limits the diagnostics in a log. Within a minute, it prints each problem once, and at most ten problems of a kind. The next line of
 * that kind counts the ones that it has left out, and tells their age.
 */
export class DiagnosticPrinter {
  readonly #windows = new Map<Diagnostic['kind'], PrintWindow>()

  constructor(
    private readonly clock: Clock,
    private readonly log: Log,
  ) {}

  print(diagnostic: Diagnostic): void {
    if (this.log.takes?.(diagnostic) === false) return
    // The clock itself may be the cause of an internal error. The node stops, so there is no repetition to limit.
    if (diagnostic.kind === 'internal-error' || this.#tryAcquire(diagnostic)) this.log.write(diagnostic)
  }

  #tryAcquire(diagnostic: Diagnostic): boolean {
    const window = this.#currentWindow(diagnostic)
    const problem = problemOf(diagnostic)
    const hasRoom = !window.printed.has(problem) && window.printed.size < maxProblemsPerWindow
    if (hasRoom) window.printed.add(problem)
    else window.suppressed += 1
    return hasRoom
  }

  #currentWindow(diagnostic: Diagnostic): PrintWindow {
    const nowMs = this.clock().monotonicMs
    const last = this.#windows.get(diagnostic.kind)
    if (last !== undefined && nowMs < last.startMs + windowMs) return last
    if (last !== undefined && last.suppressed > 0) {
      const age = formatDuration(nowMs - last.startMs)
      const message = `suppressed ${last.suppressed} more of this kind in the minute that began ${age} ago; subscribe to diagnostics$ to get all`
      this.log.write({ ...diagnostic, message })
    }
    const next = { startMs: nowMs, printed: new Set<string>(), suppressed: 0 }
    this.#windows.set(diagnostic.kind, next)
    return next
  }
}

/** The repetitions of a problem differ only in numbers, such as times and counts. */
const problemOf = ({ peer, key, message }: Diagnostic): string =>
  JSON.stringify([peer, key, message.replace(/\d+/g, '')])

/** The log of an application that does not subscribe to `diagnostics$`. */
export const stderrLog = (isSimulated: boolean): Log => ({
  // A test causes faults on purpose, so a simulated node prints only the errors of user code.
  takes: ({ severity, kind }) => severity !== 'info' && (!isSimulated || diagnosticKinds[kind].isFromUserCode === true),
  // eslint-disable-next-line no-console -- unlike `process.stderr`, the console does not end the process if the pipe is closed
  write: ({ severity, kind, message }) => console.error(`grapevine-rx ${severity} (${kind}): ${message}`),
})
