import { setTimeout as delay } from 'node:timers/promises'
import { io, type Socket } from 'socket.io-client'
import { until } from './deployment.js'

export const rooms = ['lobby', 'garden']

/** A user who stays in one room for the whole chaos test. */
export interface Resident {
  readonly name: string
  readonly room: string
  readonly socket: Socket
  /** How many times each message was received, keyed by its text. */
  readonly received: Map<string, number>
  /** The name of the process that the user is connected to, or `undefined` while disconnected. */
  server: string | undefined
}

/** An HTTP request and its outcome. */
export interface Exchange {
  /** The HTTP status, or the reason the connection failed. */
  readonly status: number | string
  readonly isOk: boolean
  /** The slot that the load balancer routed the request to. */
  readonly slot: number | undefined
  readonly durationMs: number
  readonly body: string
}

/** The requests made during one event. */
export interface Activity {
  readonly messages: (Exchange & { readonly room: string; readonly text: string })[]
  readonly flagWrites: Exchange[]
  readonly likes: (Exchange & { readonly room: string })[]
}

const messageIntervalMs = 25
const likeIntervalMs = 50
const newFlagIntervalMs = 100
const residentCount = 24

/** Real clients for the example. They connect through the load balancer and never retry a request. */
export class Users {
  readonly residents: readonly Resident[]
  /**
   * The last value written to each flag, or `undefined` if that write failed, in which case any value is acceptable.
   */
  readonly flags = new Map<string, boolean | undefined>()
  #serial = 0
  #flagWrites = 0
  #newFlags = 0

  /** @param maxFlags How many flags of each kind to create before reusing their keys. */
  constructor(
    private readonly url: string,
    private readonly maxFlags = Infinity,
  ) {
    this.residents = Array.from({ length: residentCount }, (_, i) =>
      this.#enter(`user-${i}`, i < residentCount / 2 ? 'lobby' : 'garden'),
    )
  }

  connected(): Promise<void> {
    return until('all users are connected', () => this.residents.every(({ server }) => server !== undefined))
  }

  /** Generates load while `event` runs: messages, likes, flag writes, and visitors who come and go. */
  async during(event: () => Promise<void>): Promise<Activity> {
    const activity: Activity = { messages: [], flagWrites: [], likes: [] }
    let isOver = false
    const repeat = async (pauseMs: number, step: () => Promise<unknown>): Promise<void> => {
      while (!isOver) await Promise.all([step(), delay(pauseMs)])
    }
    // Don't await these requests in the loop, because real users don't wait for each other's slow requests.
    const requests: Promise<unknown>[] = []
    const load = [
      repeat(messageIntervalMs, () => Promise.resolve(requests.push(this.#say(activity)))),
      repeat(likeIntervalMs, () => Promise.resolve(requests.push(this.#like(activity)))),
      repeat(newFlagIntervalMs, () => Promise.resolve(requests.push(this.#addFlag(activity)))),
      repeat(250, () => this.#switchFlag(activity)),
      repeat(500, () => this.#visit()),
    ]
    await event().finally(() => {
      isOver = true
    })
    await Promise.all(load)
    await Promise.all(requests)
    return activity
  }

  close(): void {
    for (const { socket } of this.residents) socket.close()
  }

  #enter(name: string, room: string): Resident {
    const socket = io(this.url, { transports: ['websocket'], forceNew: true, auth: { token: name, room } })
    const resident: Resident = { name, room, socket, received: new Map(), server: undefined }
    socket.on('welcome', (server: string) => {
      resident.server = server
    })
    socket.on('disconnect', () => {
      resident.server = undefined
    })
    socket.on('message', ({ text }: { text: string }) =>
      resident.received.set(text, (resident.received.get(text) ?? 0) + 1),
    )
    return resident
  }

  async #visit(): Promise<void> {
    const { socket } = this.#enter(`visitor-${++this.#serial}`, 'lobby')
    await delay(400)
    socket.close()
  }

  async #say({ messages }: Activity): Promise<void> {
    const text = `message ${++this.#serial}`
    const room = rooms[Math.floor(Math.random() * rooms.length)]!
    messages.push({ ...(await this.#request('POST', `/rooms/${room}/messages`, { text })), room, text })
  }

  async #like({ likes }: Activity): Promise<void> {
    const room = rooms[Math.floor(Math.random() * rooms.length)]!
    likes.push({ ...(await this.#request('POST', `/rooms/${room}/likes`, {})), room })
  }

  /**
   * Writes a new flag, so that no later write can hide a lost one. After `maxFlags` writes, keys are reused with the
   * opposite value.
   */
  #addFlag(activity: Activity): Promise<void> {
    const write = this.#newFlags++
    return this.#writeFlag(activity, `new-${write % this.maxFlags}`, Math.floor(write / this.maxFlags) % 2 === 0)
  }

  /**
   * Toggles a flag. Each one is written three times in a row and then left alone, so its last value has to outlive the
   * processes that wrote it.
   */
  #switchFlag(activity: Activity): Promise<void> {
    const write = this.#flagWrites++
    return this.#writeFlag(activity, `flag-${Math.floor(write / 3) % this.maxFlags}`, write % 2 === 0)
  }

  async #writeFlag({ flagWrites }: Activity, name: string, on: boolean): Promise<void> {
    const exchange = await this.#request('PUT', `/flags/${name}`, { on })
    this.flags.set(name, exchange.isOk ? on : undefined)
    flagWrites.push(exchange)
  }

  async #request(method: string, path: string, json: object): Promise<Exchange> {
    // Use a new connection for each request. If a server crashes while handling a reused one, HAProxy just closes it
    // without saying which slot failed.
    const headers = { connection: 'close', authorization: 'Bearer writer', 'content-type': 'application/json' }
    const startMs = performance.now()
    try {
      const response = await fetch(this.url + path, { method, headers, body: JSON.stringify(json) })
      const body = await response.text()
      const slot = response.headers.get('x-slot')
      const durationMs = performance.now() - startMs
      return { status: response.status, isOk: response.ok, slot: slot ? Number(slot) : undefined, durationMs, body }
    } catch (error) {
      const status = String((error as Error).cause)
      return { status, isOk: false, slot: undefined, durationMs: performance.now() - startMs, body: '' }
    }
  }
}
