import { once } from 'node:events'
import { Agent, get, type IncomingMessage } from 'node:http'
import { text } from 'node:stream/consumers'
import { BehaviorSubject, filter, firstValueFrom } from 'rxjs'

/** Four clients that request `/` without a pause and repeat nothing. Two keep their connections alive, and two open one for each request. */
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
    /** Resolves when the clients have received this many different bodies. */
    untilBodies: (wanted: number) => firstValueFrom(count$.pipe(filter((count) => count >= wanted))),
    /** Returns the different bodies, and all errors. */
    stop: async () => {
      isRunning = false
      await Promise.all(clients)
      return { bodies: [...bodies], errors }
    },
  }
}
