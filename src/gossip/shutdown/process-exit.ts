import { filter, fromEvent, ignoreElements, merge, type Observable, takeUntil, tap, timer } from 'rxjs'
import { LifecycleError } from '../../lib/errors.js'

/** How long to wait for stdout and stderr to flush before exiting. */
const flushMs = 500

/**
 * While subscribed, stops uncaught `LifecycleError`s from crashing the process. Shutting down makes `start` and any
 * pending `ready` reject, and makes late writes throw. Applications rarely catch either.
 *
 * Node emits `uncaughtExceptionMonitor` just before it looks for an `uncaughtException` listener, so we can add one for
 * just these errors without affecting any others.
 */
export const ignoreUncaughtLifecycleErrors$ = (
  isIgnored: (error: LifecycleError) => boolean = () => true,
): Observable<never> =>
  fromEvent(process, 'uncaughtExceptionMonitor', (error: unknown) => error).pipe(
    filter((error) => error instanceof LifecycleError && isIgnored(error)),
    tap(() => process.once('uncaughtException', () => undefined)),
    ignoreElements(),
  )

/**
 * Flushes output and exits with `process.exitCode`. We can't exit by re-raising the signal, because in a container we
 * may be PID 1, which ignores signals that it has no handler for.
 */
export const exitAfterOutput = async (): Promise<void> => {
  const flushes = [process.stdout, process.stderr]
    .filter(({ writableLength }) => writableLength > 0)
    .map((stream) => new Promise((resolve) => stream.write('', resolve)))
  await merge(...flushes)
    .pipe(takeUntil(timer(flushMs)))
    .forEach(() => undefined)
  process.exit()
}
