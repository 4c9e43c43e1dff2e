import { map, Observable, retry, throwError, timeout, timer } from 'rxjs'

/** Waits this long before it connects again after an error: first and longest. Each failed attempt doubles the wait. */
const [firstRetryMs, longestRetryMs] = [500, 10_000] as const

/**
 * The messages of a server-sent event stream. It reconnects for as long as it has a subscriber.
 *
 * The browser reconnects on its own after a lost connection, but not after an HTTP error, which a proxy returns while a server
 * restarts. It also does not notice a connection that is silently dead. This stream handles all three in one way.
 *
 * @param silenceMs Without a message for this long, the connection counts as dead.
 * @param onConnection Called with `true` when the connection is open and `false` when it is lost.
 */
export function serverSentEvents<T>(
  url: string,
  silenceMs: number,
  onConnection: (isOpen: boolean) => void,
): Observable<T> {
  return new Observable<string>((subscriber) => {
    const source = new EventSource(url)
    source.onopen = () => onConnection(true)
    source.onmessage = ({ data }) => subscriber.next(data as string)
    source.onerror = () => subscriber.error(new Error(`the connection to ${url} was lost`))
    return () => source.close()
  }).pipe(
    map((data) => JSON.parse(data) as T),
    timeout({ each: silenceMs, with: () => throwError(() => new Error(`${url} has been silent for ${silenceMs} ms`)) }),
    retry({
      resetOnSuccess: true,
      delay: (_error, attempt) => {
        onConnection(false)
        return timer(Math.min(firstRetryMs * 2 ** (attempt - 1), longestRetryMs))
      },
    }),
  )
}
