import { once } from 'node:events'
import { Agent, get, type IncomingMessage } from 'node:http'
import { text } from 'node:stream/consumers'
import { interval, lastValueFrom, merge, mergeMap, type Observable, takeUntil, toArray } from 'rxjs'

/** An HTTP request of a user, and its outcome. */
export interface Request {
  readonly route: keyof typeof intervalsMs
  readonly id: string
  readonly startMs: number
  readonly endMs: number
  readonly error: string | undefined
}

/** The routes of application.ts, with the time between two requests. */
const intervalsMs = { owner: 100, any: 250, write: 500 }

const patienceMs = 15_000

/** Resolves to the body of a successful response, and rejects otherwise. */
export const fetchText = async (url: string, agent: Agent | false = false): Promise<string> => {
  const request = get(url, { agent, signal: AbortSignal.timeout(patienceMs) })
  const [response] = (await once(request, 'response')) as [IncomingMessage]
  const body = await text(response)
  if (response.statusCode !== 200) throw new Error(`status ${response.statusCode}: ${body}`)
  return body
}

/**
 * Sends requests to a Service until `end$` emits, and resolves when all have ended. Users never repeat a request, and a slow one holds
 * up no other. Every third request uses a connection that is kept alive.
 */
export const sendRequests = (serviceIp: string, end$: Observable<unknown>): Promise<Request[]> => {
  const agent = new Agent({ keepAlive: true })
  const send = async (route: Request['route'], index: number): Promise<Request> => {
    const startMs = Date.now()
    const id = `${startMs}-${index}`
    const response = fetchText(`http://${serviceIp}/${route}/${id}`, index % 3 === 0 && agent)
    const error = await response.then(() => undefined, String)
    return { route, id, startMs, endMs: Date.now(), error }
  }
  const requests = (Object.keys(intervalsMs) as Request['route'][]).map((route) => {
    const ticks$ = interval(intervalsMs[route]).pipe(takeUntil(end$))
    return ticks$.pipe(mergeMap((index) => send(route, index)))
  })
  return lastValueFrom(merge(...requests).pipe(toArray())).finally(() => agent.destroy())
}
