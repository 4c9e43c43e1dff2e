import { setTimeout as delay } from 'node:timers/promises'
import { io, type Socket } from 'socket.io-client'
import { until } from './deployment.js'

export const rooms = ['lobby', 'garden']

/** A user who stays in a room for the whole chaos test. */
export interface Resident {
  readonly name: string
  readonly room: string
  readonly socket: Socket
  /** How often each text has arrived. */
  readonly received: Map<string, number>
  /** The process that has welcomed the user last, while the user is connected. */
  server: string | undefined
}

/** An HTTP request and its outcome. */
export interface Exchange {
  /** The HTTP status, or why the connection has failed. */
  readonly status: number | string
  readonly isOk: boolean
  /** The slot that the load balancer has chosen. */
  readonly slot: number | undefined
  readonly durationMs: number
  readonly body: string
}

/** The requests during one event. */
export interface Activity {
  readonly messages: (Exchange & { readonly room: string; readonly text: string })[]
  readonly flagWrites: Exchange[]
  readonly likes: (Exchange & { readonly room: string })[]
}

const messageIntervalMs = 25
const likeIntervalMs = 50
const newFlagIntervalMs = 100
const residentCount = 24

/** Real clients of the example: they use the load balancer, and never repeat a request. */
export class Users {
  readonly residents: readonly Resident[]
  /** The last value of each flag; `undefined` if that write has failed, so that any value is right. */
  readonly flags = new Map<string, boolean | undefined>()
  #serial = 0
  #flagWrites = 0
  #newFlags = 0

  /** @param maxFlags After so many flags of one kind, the writes begin with the first one again. */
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

  /** Writes messages, likes and flags, and lets visitors come and go, while `event` runs. */
  async during(event: () => Promise<void>): Promise<Activity> {
    const activity: Activity = { messages: [], flagWrites: [], likes: [] }
    let isOver = false
    const repeat = async (pauseMs: number, step: () => Promise<unknown>): Promise<void> => {
      while (!isOver) await Promise.all([step(), delay(pauseMs)])
    }
    // A slow request holds up no other, as with independent people.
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

  /** Each write has a key of its own, so that no later write hides its loss. A key that is used again gets the other value. */
  #addFlag(activity: Activity): Promise<void> {
    const write = this.#newFlags++
    return this.#writeFlag(activity, `new-${write % this.maxFlags}`, Math.floor(write / this.maxFlags) % 2 === 0)
  }

  /** Each flag is written three times in a row and then left alone, so that its last value must outlive its writers. */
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
    // On a client's second request, HAProxy passes on the crash of a server by closing silently, without naming the slot.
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
