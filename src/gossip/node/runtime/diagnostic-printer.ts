import { type Clock, formatDuration } from '../../../lib/pure/clock.js'
import { type Diagnostic, diagnosticKinds } from '../contract/diagnostic.js'

const windowMs = 60_000
const maxProblemsPerWindow = 10

/** Tracks one kind of diagnostic over a one-minute window. */
interface PrintWindow {
  readonly startMs: number
  readonly printed: Set<string>
  suppressed: number
}

/** The destination for printed diagnostics. */
interface Log {
  /** Selects which diagnostics to print. Defaults to all of them. */
  readonly takes?: (diagnostic: Diagnostic) => boolean
  readonly write: (diagnostic: Diagnostic) => void
}

/**
 * Rate-limits logged diagnostics. Each minute, we print up to ten distinct problems per kind, once each. A kind's next
 * one-minute window starts with a summary of how many diagnostics were suppressed, and when.
 */
export class DiagnosticPrinter {
  readonly #windows = new Map<Diagnostic['kind'], PrintWindow>()

  constructor(
    private readonly clock: Clock,
    private readonly log: Log,
  ) {}

  print(diagnostic: Diagnostic): void {
    if (this.log.takes?.(diagnostic) === false) return
    // Internal errors bypass the rate limit, because checking it reads the clock, which may be what threw. They won't
    // repeat anyway, since the node is stopping.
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
      const message = `suppressed ${last.suppressed} more of these messages in a one-minute window starting ${age} ago; subscribe to diagnostics$ to see them all`
      this.log.write({ ...diagnostic, message })
    }
    const next = { startMs: nowMs, printed: new Set<string>(), suppressed: 0 }
    this.#windows.set(diagnostic.kind, next)
    return next
  }
}

/** Returns a deduplication key. Ignores numbers, since repeats of a problem only differ in times and counts. */
const problemOf = ({ peer, key, message }: Diagnostic): string =>
  JSON.stringify([peer, key, message.replace(/\d+/g, '')])

/** The fallback log for applications that don't subscribe to `diagnostics$`. */
export const stderrLog = (isSimulated: boolean): Log => ({
  // Tests inject faults on purpose, so simulated nodes only print errors from user code.
  takes: ({ severity, kind }) => severity !== 'info' && (!isSimulated || diagnosticKinds[kind].isFromUserCode === true),
  // eslint-disable-next-line no-console -- unlike `process.stderr`, the console does not end the process if the pipe is closed
  write: ({ severity, kind, message }) => console.error(`grapevine-rx ${severity} (${kind}): ${message}`),
})
