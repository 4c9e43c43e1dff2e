import { once } from 'node:events'
import { Agent, get, type IncomingMessage } from 'node:http'
import { text } from 'node:stream/consumers'
import { BehaviorSubject, filter, firstValueFrom } from 'rxjs'

/**
 * Starts four clients that request `/` back to back, without retries. Two use keep-alive, and two open a new connection
 * per request.
 */
export const startLoad = (port: number) => {
  const bodies = new Set<string>()
  const errors = [] as string[]
  const count$ = new BehaviorSubject(0)
  let isRunning = true
  const run = async (keepAlive: boolean): Promise<void> => {
    const agent = new Agent({ keepAlive })
    while (isRunning) {
      try {
        const [response] = (await once(get({ host: '127.0.0.1', port, agent }), 'response')) as [IncomingMessage]
        count$.next(bodies.add(await text(response)).size)
      } catch (cause) {
        errors.push(String(cause))
      }
    }
    agent.destroy()
  }
  const clients = [true, true, false, false].map(run)
  return {
    /** Resolves once the clients have received `wanted` distinct response bodies. */
    untilBodies: (wanted: number) => firstValueFrom(count$.pipe(filter((count) => count >= wanted))),
    /** Stops the clients, and returns the distinct response bodies and all errors. */
    stop: async () => {
      isRunning = false
      await Promise.all(clients)
      return { bodies: [...bodies], errors }
    },
  }
}
