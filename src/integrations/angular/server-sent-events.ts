import { concatMap, map, Observable, retry, scan, timeout, timer } from 'rxjs'
import { backoffMs } from '../../lib/pure/backoff.js'

/**
 * - `connecting`: no message has arrived yet.
 * - `open`: the data is live.
 * - `lost`: the data is the last known.
 * - `denied`: the server answers with status 401 or 403. There is no data.
 */
export type ConnectionState = 'connecting' | 'open' | 'lost' | 'denied'

interface EventStreamOptions<T> {
  /** Gets the first message of each connection. If it throws, the connection counts as lost. */
  readonly checkFirst?: (message: T) => void
  /** Makes the options of `fetch` for each attempt. */
  readonly request?: () => Promise<RequestInit>
  /** Without data for this long, the connection counts as dead. */
  readonly silenceMs: number
  readonly onEnd?: (state: 'lost' | 'denied') => void
}

const reconnectBackoff = { firstMs: 500, maxMs: 10_000 }

/** The server has answered with status 401 or 403. */
class DeniedError extends Error {}

/** The rest of the package is checked without the types of the DOM. */
declare const document: { readonly baseURI: string }

/**
 * The JSON messages of a stream of server-sent events. It reconnects for as long as it has a subscriber.
 *
 * It uses `fetch`, because `EventSource` cannot send headers, hides the status, gives up after an HTTP error of a proxy, and does
 * not notice a connection that is silently dead.
 */
export function serverSentEvents<T>(url: string, options: EventStreamOptions<T>): Observable<T> {
  const { request, silenceMs, onEnd, checkFirst } = options
  const delay$ = (error: unknown, failures: number): Observable<unknown> => {
    onEnd?.(error instanceof DeniedError ? 'denied' : 'lost')
    // eslint-disable-next-line no-restricted-properties -- spreads the browsers of a stopped server over time
    return timer(backoffMs(failures, reconnectBackoff, Math.random))
  }
  const parse = (line: string, isFirst: boolean): T => {
    const message = JSON.parse(line.slice('data:'.length)) as T
    if (isFirst) checkFirst?.(message)
    return message
  }
  // JSON has no line breaks, so each message is one line. The last line of the text so far is not finished yet.
  return bodyOf$(url, request).pipe(
    timeout({ each: silenceMs }),
    map((text) => text.split('\n')),
    scan((lines, [first = '', ...others]) => [(lines.at(-1) ?? '') + first, ...others]),
    concatMap((lines) => lines.slice(0, -1).filter((line) => line.startsWith('data:'))),
    map((line, index) => parse(line, index === 0)),
    retry({ delay: delay$, resetOnSuccess: true }),
  )
}

/** The text of a response, piece by piece. Its end is an error, too. */
const bodyOf$ = (url: string, request: EventStreamOptions<unknown>['request']): Observable<string> =>
  new Observable((subscriber) => {
    const abort = new AbortController()
    const read = async (): Promise<never> => {
      const init = await request?.()
      const headers = new Headers(init?.headers)
      headers.set('accept', 'text/event-stream')
      // `fetch` refuses a URL with a password, which it inherits from a page that was opened with one.
      const absolute = Object.assign(new URL(url, document.baseURI), { username: '', password: '' })
      const options = { ...init, headers, cache: 'no-store' as const, signal: abort.signal }
      const { ok, status, body } = await fetch(absolute, options)
      if (status === 401 || status === 403) throw new DeniedError()
      if (!ok || body === null) throw new Error(`${url} answers with status ${status}`)
      const reader = body.pipeThrough(new TextDecoderStream()).getReader()
      for (let piece = await reader.read(); !piece.done; piece = await reader.read()) subscriber.next(piece.value)
      throw new Error(`${url} has ended`)
    }
    read().catch((error: unknown) => subscriber.error(error))
    return () => abort.abort()
  })
