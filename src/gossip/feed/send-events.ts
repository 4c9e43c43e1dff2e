import { type Observable, tap } from 'rxjs'
import { stackOf } from '../../lib/show.js'

/** A response of `node:http`, Express or NestJS. The type is structural, so that the declarations need no `@types/node`. */
export interface HttpResponse {
  readonly destroyed: boolean
  readonly writableLength: number
  writeHead(status: number, headers: Record<string, string>): unknown
  write(text: string, onSent?: () => void): unknown
  end(): unknown
  destroy(): unknown
  on(event: 'close', listener: () => void): unknown
}

const maxQueuedBytes = 16 * 1024 * 1024
const maxFlushMs = 5000

const headers = {
  'content-type': 'text/event-stream',
  // A proxy or middleware that compresses or buffers would hold the events back.
  'cache-control': 'no-store, no-transform',
  'x-accel-buffering': 'no',
  // An idle connection would delay the end of the server.
  connection: 'close',
}

/**
 * Answers a request with a stream, as server-sent events of JSON. The response and the subscription end together.
 *
 * It disconnects a client that falls behind by more than 16 MiB plus the largest message, so that no client can fill the memory of the
 * server. The pages of a `clusterFeed` count as one message. A browser then reconnects, so the stream should begin with the current state.
 *
 * @param response With Fastify, pass `reply.hijack().raw`.
 * @param onError Gets the error of the stream, which by default goes to stderr. The client has 5 s to read the earlier messages, and is
 *   then disconnected.
 * @example app.get('/feed', (_, response) => sendEvents(response, clusterFeed(gossip, { keys: ['load'] })))
 */
export const sendEvents = (
  response: HttpResponse,
  messages$: Observable<object>,
  onError: (error: unknown) => void = printError,
): void => {
  // The client may have gone while a login was checked, and `close` does not come again.
  if (response.destroyed) return
  response.writeHead(200, headers)
  let largestBytes = 0
  /** The size of the current message, with the earlier ones that it continues. */
  let bytes = 0
  const send = (message: object): void => {
    const event = `data: ${JSON.stringify(message)}\n\n`
    response.write(event)
    bytes += Buffer.byteLength(event)
    largestBytes = Math.max(largestBytes, bytes)
    if (!isContinued(message)) bytes = 0
    if (response.writableLength > maxQueuedBytes + largestBytes) response.destroy()
  }
  const subscription = messages$.pipe(tap(send)).subscribe({
    error: (error: unknown) => {
      disconnectWhenSent(response)
      onError(error)
    },
    complete: () => response.end(),
  })
  response.on('close', () => subscription.unsubscribe())
}

/** With `end`, the client would take the stream for complete. */
const disconnectWhenSent = (response: HttpResponse): void => {
  const disconnect = (): void => void response.destroy()
  if (response.writableLength === 0) return disconnect()
  response.write('\n', disconnect)
  setTimeout(disconnect, maxFlushMs).unref()
}

const printError = (error: unknown): void =>
  // eslint-disable-next-line no-console -- unlike `process.stderr`, the console does not end the process if the pipe is closed
  console.error(`grapevine-rx: a stream of server-sent events has failed: ${stackOf(error)}`)

/** Only a page of a feed counts: the messages of an application may all have `hasMore`, which would lift the bound. */
const isContinued = ({ kind, hasMore }: { readonly kind?: unknown; readonly hasMore?: unknown }): boolean =>
  hasMore === true && (kind === 'all' || kind === 'changes')
