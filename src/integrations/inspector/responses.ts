import type { ServerResponse } from 'node:http'
import { type Observable, tap } from 'rxjs'
import { dashboardFile } from './dashboard-files.js'

/**
 * A browser that falls behind by more than this and the largest message, with those that continue it, is disconnected. It connects again
 * and then gets the current state. The snapshot of a large state alone may be larger.
 */
const maxQueuedBytes = 16 * 1024 * 1024

/** Answers with server-sent events, one for each message, until the stream completes or the client disconnects. */
export const sendEvents = (response: ServerResponse, messages$: Observable<object>): void => {
  // The connection ends with the stream: an idle one would delay the end of the server.
  response.writeHead(200, { 'content-type': 'text/event-stream', 'x-accel-buffering': 'no', connection: 'close' })
  let [largestBytes, bytes] = [0, 0]
  const send = (message: object): void => {
    const event = `data: ${JSON.stringify(message)}\n\n`
    response.write(event)
    bytes += Buffer.byteLength(event)
    largestBytes = Math.max(largestBytes, bytes)
    if (!('hasMore' in message)) bytes = 0
    if (response.writableLength > maxQueuedBytes + largestBytes) response.destroy()
  }
  const subscription = messages$.pipe(tap(send)).subscribe({
    error: () => response.destroy(),
    complete: () => response.end(),
  })
  response.on('close', () => subscription.unsubscribe())
}

const types: Readonly<Record<string, string>> = {
  'index.html': 'text/html; charset=utf-8',
  'main.js': 'text/javascript; charset=utf-8',
  'style.css': 'text/css; charset=utf-8',
}

/** The page loads nothing from elsewhere, runs no other script, and no other site can embed it. */
const policy =
  "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; " +
  "base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

/** Sends a file of the dashboard. All browsers accept gzip. */
export const sendDashboard = async (response: ServerResponse, name: string): Promise<void> => {
  const file = await dashboardFile(name)
  response.writeHead(200, {
    'content-type': types[name],
    'content-encoding': 'gzip',
    'content-security-policy': policy,
    'x-content-type-options': 'nosniff',
    'referrer-policy': 'no-referrer',
  })
  response.end(file)
}

export const sendJson = (response: ServerResponse, status: number, body: object): void =>
  void response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body))
