import { filter, fromEvent, ignoreElements, merge, type Observable, takeUntil, tap, timer } from 'rxjs'
import { LifecycleError } from '../../lib/errors.js'

/** How long the exit waits for a slow reader of stdout or stderr. */
const flushMs = 500

/**
 * Keeps an uncaught `LifecycleError` from ending the process, while it has a subscriber. A shutdown makes `start` and each pending
 * `ready` reject, and an application that is still starting rarely catches that. Any other error keeps its usual effect, because
 * Node calls the monitor just before it looks for a listener.
 */
export const ignoreUncaughtLifecycleErrors$ = (): Observable<never> =>
  fromEvent(process, 'uncaughtExceptionMonitor', (error: unknown) => error).pipe(
    filter((error) => error instanceof LifecycleError),
    tap(() => process.once('uncaughtException', () => undefined)),
    ignoreElements(),
  )

/** Ends the process with its `exitCode`. Raising the signal again would have no effect on process 1 of a container. */
export const exitAfterOutput = async (): Promise<void> => {
  const flushes = [process.stdout, process.stderr]
    .filter(({ writableLength }) => writableLength > 0)
    .map((stream) => new Promise((resolve) => stream.write('', resolve)))
  await merge(...flushes)
    .pipe(takeUntil(timer(flushMs)))
    .forEach(() => undefined)
  process.exit()
}
