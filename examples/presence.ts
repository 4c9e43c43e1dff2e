// Who is online in a room, on two servers. A user is online while a browser has the room's server-sent events open.
//
// The output shows what ada's browser gets while bob comes to the other server, and while that server shuts down.
import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { createInterface } from 'node:readline'
import { Readable } from 'node:stream'
import { createGossip, ValueError } from 'grapevine-rx'
import { createPresence, type Presence } from 'grapevine-rx/presence'
import { z } from 'zod'

const schema = z.object({ device: z.enum(['phone', 'desktop']) })

const roomEvents =
  (presence: Presence<z.infer<typeof schema>>): RequestListener =>
  (request, response) => {
    const { pathname: room, searchParams } = new URL(request.url ?? '/', 'http://localhost')
    const user = searchParams.get('user') ?? 'anonymous' // take it from the session instead
    const device = request.headers['sec-ch-ua-mobile'] === '?1' ? 'phone' : 'desktop'
    try {
      const tracked = presence.track(room, user, { device })
      response.on('close', () => tracked.unsubscribe())
    } catch (error) {
      if (!(error instanceof ValueError)) throw error
      return void response.writeHead(error.limit?.name === 'maxKeysPerPeer' ? 503 : 400).end(error.message)
    }
    response.writeHead(200, { 'content-type': 'text/event-stream', connection: 'close' })
    const send = (text: string) => response.write(`data: ${JSON.stringify(text)}\n\n`)
    const subscription = presence.changes$(room).subscribe({
      next: (change) => {
        if (change.kind === 'joined' && change.isFirst) send(`${change.id} is online`)
        if (change.kind === 'left' && change.isLast) send(`${change.id} is offline`)
      },
      complete: () => response.end(), // the node has stopped, and the browser connects to another server
    })
    response.on('close', () => subscription.unsubscribe())
  }

const startServer = async (...seeds: readonly string[]) => {
  const gossip = createGossip({ cluster: 'rooms', seeds })
  const server = createServer(roomEvents(createPresence(gossip, { schema })))
  await gossip.start()
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  return {
    seed: `127.0.0.1:${gossip.address.port}`,
    enter: (user: string) => fetch(`http://127.0.0.1:${port}/lobby?user=${user}`),
    stop: () => gossip.leave().then(() => server.close()),
  }
}

const one = await startServer()
const other = await startServer(one.seed)

const refused = await one.enter('x'.repeat(600))
console.log(`a name of 600 letters: ${refused.status} ${await refused.text()}`)

const { body } = await one.enter('ada')
const bobsTab = (await other.enter('bob')).text()
for await (const line of createInterface(Readable.from(body ?? []))) {
  if (!line.startsWith('data: ')) continue
  const text = JSON.parse(line.slice('data: '.length)) as string
  console.log(`ada sees: ${text}`)
  if (text === 'bob is online') await other.stop()
  if (text === 'bob is offline') await one.stop()
}
await bobsTab
