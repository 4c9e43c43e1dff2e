import { once } from 'node:events'
import { Agent, get, type IncomingMessage, type RequestOptions } from 'node:http'
import { connect, type Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { interval, lastValueFrom, merge, mergeMap, type Observable, range, takeUntil, toArray } from 'rxjs'

/** An HTTP request of a user, and its outcome. */
export interface Request {
  readonly route: keyof typeof intervalsMs
  /** Each request has a key of its own, except for the hits of the rate limit. */
  readonly key: string
  readonly startMs: number
  /** When it was sent on a connection; `Infinity` if none has opened. */
  connectedMs: number
  endMs: number
  /** `undefined` if no response has arrived. */
  status?: number | undefined
  body?: string
  /** `undefined` if it has succeeded. */
  error?: string
}

/** The routes of application.ts, with the time between two requests. */
const intervalsMs = { owner: 50, any: 250, write: 500, save: 100, hit: 200 }

const firstSaveCount = 256
const hitsPerKey = 20
const maxWaitMs = 15_000

/** An ingress tries another pod if a connection does not open within this time. */
const connectTimeoutMs = 400

const fetchResponse = async (
  url: string,
  options: RequestOptions,
): Promise<Pick<Request, 'status'> & { body: string }> => {
  const request = get(url, { ...options, signal: AbortSignal.timeout(maxWaitMs) })
  const [response] = (await once(request, 'response').catch((cause: unknown) => {
    throw request.reusedSocket ? new Error(`${String(cause)}, on a connection that was kept alive`) : cause
  })) as [IncomingMessage]
  return { status: response.statusCode, body: await text(response) }
}

/** Resolves to the body of a successful response, and rejects otherwise. */
export const fetchText = async (url: string): Promise<string> => {
  const { status, body } = await fetchResponse(url, { agent: false })
  if (status !== 200) throw new Error(`status ${status}: ${body}`)
  return body
}

/** The users of a Service during one event. They never repeat a request, and a slow one holds up no other. */
export class Users {
  /** Without a timeout, an agent ignores the server's `Keep-Alive` header, and may use a connection just as the server closes it. */
  readonly #agent = new Agent({ keepAlive: true, timeout: maxWaitMs })
  /** Gives each event keys of its own. */
  readonly #prefix = Date.now().toString(36)

  /** @param hasIngress Whether an ingress opens a connection for each request. Otherwise every third one uses a kept connection. */
  constructor(
    private readonly serviceIp: string,
    private readonly hasIngress: boolean,
  ) {}

  /** Fills the map with a store, so that an event can also lose entries that are older than itself. */
  saveFirstKeys(): Promise<Request[]> {
    const requests$ = range(-firstSaveCount, firstSaveCount).pipe(mergeMap((index) => this.#send('save', index), 16))
    return lastValueFrom(requests$.pipe(toArray()))
  }

  /** Sends requests until `end$` emits, and resolves when all have ended. */
  sendUntil(end$: Observable<unknown>): Promise<Request[]> {
    const requests = (Object.keys(intervalsMs) as Request['route'][]).map((route) => {
      const ticks$ = interval(intervalsMs[route]).pipe(takeUntil(end$))
      return ticks$.pipe(mergeMap((index) => this.#send(route, index)))
    })
    return lastValueFrom(merge(...requests).pipe(toArray())).finally(() => this.#agent.destroy())
  }

  async #send(route: Request['route'], index: number): Promise<Request> {
    const key = `${this.#prefix}-${route === 'hit' ? Math.floor(index / hitsPerKey) : index}`
    const request: Request = { route, key, startMs: Date.now(), connectedMs: Infinity, endMs: Infinity }
    try {
      const options = await this.#connection(index)
      request.connectedMs = Date.now()
      Object.assign(request, await fetchResponse(`http://${this.serviceIp}/${route}/${key}`, options))
      if (request.status !== 200) request.error = `status ${request.status}: ${request.body}`
    } catch (error) {
      request.error = String(error)
    }
    request.endMs = Date.now()
    return request
  }

  async #connection(index: number): Promise<RequestOptions> {
    if (!this.hasIngress) return { agent: index % 3 === 0 && this.#agent }
    const socket = await connectToAnyPod(this.serviceIp)
    return { createConnection: () => socket }
  }
}

const connectToAnyPod = async (serviceIp: string): Promise<Socket> => {
  for (let attempt = 0; attempt < maxWaitMs / connectTimeoutMs; attempt++) {
    const socket = connect(80, serviceIp)
    try {
      await once(socket, 'connect', { signal: AbortSignal.timeout(connectTimeoutMs) })
      return socket
    } catch {
      socket.destroy()
    }
  }
  throw new Error('no pod accepts a connection')
}
