import { type ClientRequest, get, type IncomingMessage } from 'node:http'
import { createInterface } from 'node:readline'
import type { ClusterFeedMessage } from 'grapevine-rx'
import { FeedReader } from '../../../src/integrations/angular/feed-reader.js'
import { emptyState } from '../../../src/integrations/angular/feed-state.js'

/** After this time without data, a page of Angular gives up its connection. */
export const maxSilenceMs = 25_000

/** A page that reconnects as one of Angular does. Thousands of real ones would need more CPU than the server. */
export class Page {
  /** Only a page that parses its messages has a state. */
  state = emptyState
  /** The server that has last sent a whole message. */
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
      .on('error', () => undefined) // `close` follows
      .on('close', () => this.#connectSoon())
  }

  #read(response: IncomingMessage, server: string): void {
    response.on('data', (data: Buffer) => {
      if (data.includes('data:')) this.lastDataMs = performance.now()
      // The last part of a message ends with a list, and each other part with `hasMore`.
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
