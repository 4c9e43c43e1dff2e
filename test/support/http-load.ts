import { once } from 'node:events'
import { Agent, get, type IncomingMessage } from 'node:http'
import { text } from 'node:stream/consumers'

/** Four clients that request `/` without a pause and repeat nothing. Two keep their connections alive, and two open one for each request. */
export const startLoad = (port: number) => {
  const [bodies, errors] = [new Set<string>(), [] as string[]]
  let isRunning = true
  const run = async (keepAlive: boolean): Promise<void> => {
    const agent = new Agent({ keepAlive })
    while (isRunning) {
      try {
        const [response] = (await once(get({ host: '127.0.0.1', port, agent }), 'response')) as [IncomingMessage]
        bodies.add(await text(response))
      } catch (cause) {
        errors.push(String(cause))
      }
    }
    agent.destroy()
  }
  const clients = [true, true, false, false].map(run)
  return {
    /** Returns the different bodies, and all errors. */
    stop: async () => {
      isRunning = false
      await Promise.all(clients)
      return { bodies: [...bodies], errors }
    },
  }
}
