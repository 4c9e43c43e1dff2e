import { once } from 'node:events'
import { Agent, get, type IncomingMessage, type RequestOptions } from 'node:http'
import { connect, type Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { interval, lastValueFrom, merge, mergeMap, type Observable, range, takeUntil, toArray } from 'rxjs'

/** A user's HTTP request and its outcome. */
export interface Request {
  readonly route: keyof typeof intervalsMs
  /** A key that is unique to this request, except that rate limit hits share keys. */
  readonly key: string
  readonly startMs: number
  /** When the request was sent on a connection, or `Infinity` if no connection was opened. */
  connectedMs: number
  endMs: number
  /** The HTTP status, or `undefined` if no response arrived. */
  status?: number | undefined
  body?: string
  /** Why the request failed, or `undefined` if it succeeded. */
  error?: string
}

/** The interval between requests for each route in application.ts. */
const intervalsMs = { owner: 50, any: 250, write: 500, save: 100, hit: 200 }

const firstSaveCount = 256
const hitsPerKey = 20
const maxWaitMs = 15_000

/** How long the ingress waits for a connection before trying another pod. */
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

/** Fetches a URL and resolves to the response body. Rejects unless the status is 200. */
export const fetchText = async (url: string): Promise<string> => {
  const { status, body } = await fetchResponse(url, { agent: false })
  if (status !== 200) throw new Error(`status ${status}: ${body}`)
  return body
}

/** Simulates a Service's users during one event. They never retry, and a slow request doesn't hold up the others. */
export class Users {
  /**
   * The agent needs a timeout, or it ignores the server's `Keep-Alive` header and may reuse a connection just as the
   * server closes it.
   */
  readonly #agent = new Agent({ keepAlive: true, timeout: maxWaitMs })
  /** Keeps each event's keys distinct. */
  readonly #prefix = Date.now().toString(36)

  /**
   * @param hasIngress Whether to act like an ingress and open a connection per request. Otherwise, every third request
   * uses a keep-alive connection.
   */
  constructor(
    private readonly serviceIp: string,
    private readonly hasIngress: boolean,
  ) {}

  /** Prefills the store-backed map, so that we also notice if an event loses entries written before it. */
  saveFirstKeys(): Promise<Request[]> {
    const requests$ = range(-firstSaveCount, firstSaveCount).pipe(mergeMap((index) => this.#send('save', index), 16))
    return lastValueFrom(requests$.pipe(toArray()))
  }

  /** Sends requests until `end$` emits, and resolves once they've all finished. */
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
