import { type ClientRequest, get, type IncomingMessage } from 'node:http'
import { createInterface } from 'node:readline'
import type { ClusterFeedMessage } from 'grapevine-rx'
import { FeedReader } from '../../../src/integrations/angular/feed-reader.js'
import { emptyState } from '../../../src/integrations/angular/feed-state.js'

/** How long the Angular client waits without data before dropping its connection. */
export const maxSilenceMs = 25_000

/**
 * A lightweight browser client that reconnects like the Angular one. Thousands of real ones would need more CPU than
 * the server.
 */
export class Page {
  /** The feed's current state. It stays empty unless `parses` is set. */
  state = emptyState
  /** The server that most recently sent a complete message. */
  servedBy: string | undefined
  lastDataMs = performance.now()
  connectionCount = 0
  readonly #reader = new FeedReader()
  #request: ClientRequest | undefined
  #isClosed = false

  constructor(
    readonly user: string,
    readonly parses: boolean,
    private readonly currentServer: () => string,
  ) {
    this.#reader.state$.subscribe((state) => {
      this.state = state
    })
    this.#connectSoon()
  }

  close(): void {
    this.#isClosed = true
    this.#request?.destroy()
  }

  #connectSoon(): void {
    setTimeout(() => this.#connect(), 250 + Math.random() * 250)
  }

  #connect(): void {
    if (this.#isClosed) return
    const server = this.currentServer()
    this.connectionCount += 1
    this.#request = get(`${server}/feed?topic=hall`, {
      agent: false,
      headers: { user: this.user },
      timeout: maxSilenceMs,
    })
      .on('response', (response) => this.#read(response, server))
      .on('timeout', () => this.#request?.destroy())
      .on('error', () => undefined) // a `close` event follows
      .on('close', () => this.#connectSoon())
  }

  #read(response: IncomingMessage, server: string): void {
    response.on('data', (data: Buffer) => {
      if (data.includes('data:')) this.lastDataMs = performance.now()
      // A message's final part ends with a list, whereas earlier parts end with `hasMore`.
      if (data.includes(']}\n\n')) this.servedBy = server
    })
    if (!this.parses) return
    createInterface(response)
      .on('error', () => undefined)
      .on('line', (line) => {
        if (line.startsWith('data:')) this.#reader.receive(JSON.parse(line.slice(5)) as ClusterFeedMessage, Date.now())
      })
  }
}
