import type { ServerResponse } from 'node:http'
import type { Observable } from 'rxjs'

/** A browser that reads more slowly is disconnected. It connects again and then gets the current state. */
const mostQueuedBytes = 16 * 1024 * 1024

/** Answers with server-sent events, one for each message, until the stream completes or the client goes. */
export const sendEvents = (response: ServerResponse, messages$: Observable<object>): void => {
  // The connection ends with the stream: an idle one would delay the end of the server.
  response.writeHead(200, { 'content-type': 'text/event-stream', 'x-accel-buffering': 'no', connection: 'close' })
  const subscription = messages$.subscribe({
    next: (message) => {
      response.write(`data: ${JSON.stringify(message)}\n\n`)
      if (response.writableLength > mostQueuedBytes) response.destroy()
    },
    complete: () => response.end(),
  })
  response.on('close', () => subscription.unsubscribe())
}
