import { Observable } from 'rxjs'

/**
 * Emits at the first SIGTERM, before the listeners of the application run. Nest does not pass the signal to `onModuleDestroy`.
 *
 * Any listener disables the default action of a signal. So if the application has none, the signal is raised again, and has the
 * effect that it would have had without this stream.
 */
export const sigterm$ = new Observable<void>((subscriber) => {
  const listener = (): void => {
    subscriber.next()
    if (process.listenerCount('SIGTERM') === 0) process.kill(process.pid, 'SIGTERM')
  }
  process.prependOnceListener('SIGTERM', listener)
  return () => process.off('SIGTERM', listener)
})
