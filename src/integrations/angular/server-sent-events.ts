import {
  concatMap,
  defer,
  EMPTY,
  filter,
  map,
  type Observable,
  repeat,
  retry,
  scan,
  switchMap,
  tap,
  timeout,
  timer,
} from 'rxjs'
import { backoffMs } from '../../lib/pure/backoff.js'
import { DeniedError, type EventRequestOptions, eventText$, LastingError } from './event-request.js'

/**
 * - `connecting`: no snapshot has arrived since the user has opened the page, or has returned to it.
 * - `open`: the data is live.
 * - `lost`: the data is the last known. There is none if the credentials have changed since it arrived.
 * - `denied`: the server answers with status 401 or 403. There is no data.
 */
export type ConnectionState = 'connecting' | 'open' | 'lost' | 'denied'

interface EventStreamOptions<T> extends EventRequestOptions {
  /** The stream holds a connection only while this is true. */
  readonly isActive$: Observable<boolean>
  /** Gets the first message of each connection. If it throws, the connection counts as lost. */
  readonly checkFirst?: (message: T) => void
  /** Without data for this long, the connection counts as dead. */
  readonly silenceMs: number
  readonly onEnd: (state: Exclude<ConnectionState, 'open'>) => void
  readonly onLastingError?: (error: LastingError) => void
}

const reconnectBackoff = { firstMs: 500, maxMs: 10_000 }

/** A connection that ends sooner after its first message counts as a failed attempt, because each one costs the server a snapshot. */
const minLifetimeMs = 1000

/**
 * The JSON messages of a stream of server-sent events. It reconnects for as long as it has a subscriber.
 *
 * It uses `fetch`, because `EventSource` cannot send headers, hides the status, gives up after an HTTP error of a proxy, and does
 * not notice a connection that is silently dead.
 */
export const serverSentEvents$ = <T>(url: string, options: EventStreamOptions<T>): Observable<T> =>
  options.isActive$.pipe(
    tap((isActive) => {
      if (!isActive) options.onEnd('connecting')
    }),
    switchMap((isActive) => (isActive ? withReconnects$(connection$(url, options), options) : EMPTY)),
  )

/** The messages of one connection. */
const connection$ = <T>(url: string, options: EventStreamOptions<T>): Observable<T> => {
  const isData = (line: string): boolean => line.startsWith('data:')
  const parse = (line: string, isFirst: boolean): T => {
    const message = JSON.parse(line.slice('data:'.length)) as T
    if (isFirst) options.checkFirst?.(message)
    return message
  }
  // JSON has no line breaks, so each message is one line. The last line of the text so far is not finished yet.
  return eventText$(url, options).pipe(
    map((text) => text.split('\n')),
    scan((lines, [first = '', ...others]) => [(lines.at(-1) ?? '') + first, ...others]),
    // A server that cannot find its cluster sends only comments, and the page should try another one.
    filter((lines) => lines.some(isData)),
    timeout({ each: options.silenceMs }),
    concatMap((lines) => lines.slice(0, -1).filter(isData)),
    map((line, index) => parse(line, index === 0)),
  )
}

const withReconnects$ = <T>(
  messages$: Observable<T>,
  { onEnd, onLastingError }: EventStreamOptions<T>,
): Observable<T> =>
  defer(() => {
    let failures = 0
    let openedAtMs: number | undefined
    const hasLasted = (): boolean => openedAtMs !== undefined && performance.now() - openedAtMs >= minLifetimeMs
    const backOff$ = (): Observable<unknown> => {
      failures = hasLasted() ? 1 : failures + 1
      openedAtMs = undefined
      // eslint-disable-next-line no-restricted-properties -- spreads the browsers of a stopped server over time
      return timer(backoffMs(failures, reconnectBackoff, Math.random))
    }
    return messages$.pipe(
      tap({
        next: () => {
          openedAtMs ??= performance.now()
        },
        error: (error: unknown) => {
          onEnd(error instanceof DeniedError ? 'denied' : 'lost')
          if (error instanceof LastingError) onLastingError?.(error)
        },
        // A server may end its feeds regularly, to find clients that have vanished. That is a loss only if the next attempt fails.
        complete: () => {
          if (!hasLasted()) onEnd('lost')
        },
      }),
      retry({ delay: backOff$ }),
      repeat({ delay: backOff$ }),
    )
  })
