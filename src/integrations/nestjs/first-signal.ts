import { Observable } from 'rxjs'

/**
 * Emits when the signal first arrives, before the listeners of the application run. Nest does not pass the signal to `onModuleDestroy`.
 *
 * Any listener disables the default action of a signal. So if the application has none, the signal is raised again, and has the
 * effect that it would have had without this stream.
 */
export const firstSignal$ = (signal: string): Observable<string> =>
  new Observable((subscriber) => {
    const listener = (): void => {
      subscriber.next(signal)
      if (process.listenerCount(signal) === 0) process.kill(process.pid, signal)
    }
    process.prependOnceListener(signal as NodeJS.Signals, listener)
    return () => process.off(signal, listener)
  })
