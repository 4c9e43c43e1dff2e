import type { ServerResponse } from 'node:http'
import { defer, ignoreElements, map, merge, type Observable, sampleTime, tap, withLatestFrom } from 'rxjs'
import type { Gossip } from '../../../index.js'
import type { Measurements } from './measurements.js'

/**
 * A browser that falls behind by more than this and the largest message is disconnected. It connects again and then gets the current
 * state. The snapshot of a large state alone may be larger.
 */
const maxQueuedBytes = 16 * 1024 * 1024

/** Answers with server-sent events, one for each message, until the stream completes or the client disconnects. */
export const sendEvents = (response: ServerResponse, messages$: Observable<object>): void => {
  // The connection ends with the stream: an idle one would delay the end of the server.
  response.writeHead(200, { 'content-type': 'text/event-stream', 'x-accel-buffering': 'no', connection: 'close' })
  let largestBytes = 0
  const subscription = messages$.pipe(map((message) => `data: ${JSON.stringify(message)}\n\n`)).subscribe({
    next: (event) => {
      response.write(event)
      largestBytes = Math.max(largestBytes, Buffer.byteLength(event))
      if (response.writableLength > maxQueuedBytes + largestBytes) response.destroy()
    },
    error: () => response.destroy(),
    complete: () => response.end(),
  })
  response.on('close', () => subscription.unsubscribe())
}

const intervalMs = 1000

/** Measures a node each second while the stream has a subscriber. */
export function measure(gossip: Gossip): Observable<Measurements> {
  return defer(() => {
    const contacted = new Set<string>()
    const rounds$ = gossip.rounds$.pipe(
      tap(({ contacts }) => contacts.forEach(({ peer }) => peer !== undefined && contacted.add(peer))),
      ignoreElements(),
    )
    const measurements$ = gossip.phi$.pipe(
      sampleTime(intervalMs),
      withLatestFrom(gossip.pressure$),
      map(([phi, pressure]) => {
        const message = { node: gossip.name, at: Date.now(), phi: rounded(phi), pressure, contacted: [...contacted] }
        contacted.clear()
        return message
      }),
    )
    return merge(rounds$, measurements$)
  })
}

/** Two decimals are more than a chart shows, and keep the messages short. */
const rounded = (phis: ReadonlyMap<string, number>): Record<string, number> =>
  Object.fromEntries([...phis].map(([name, phi]) => [name, Math.round(phi * 100) / 100]))
