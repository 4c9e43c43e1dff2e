// Who is online in a room, on two servers. A user is online while a browser has the room's server-sent events open.
//
// The output shows what ada's browser gets while bob comes, changes servers during a deploy, and goes. She does not notice the deploy.
import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { createInterface } from 'node:readline'
import { Readable } from 'node:stream'
import { createGossip, shutDownOnSignal, ValueError } from 'grapevine-rx'
import { createPresence, type Presence } from 'grapevine-rx/presence'
import { z } from 'zod'

const schema = z.object({ device: z.enum(['phone', 'desktop']) })

const roomEvents =
  (presence: Presence<z.infer<typeof schema>>): RequestListener =>
  (request, response) => {
    const url = request.url ?? '/'
    const base = 'http://localhost'
    if (!URL.canParse(url, base)) return void response.writeHead(400).end('invalid path')
    const { pathname: room, searchParams } = new URL(url, base)
    const user = searchParams.get('user') ?? 'anonymous' // take it from the session instead
    const device = request.headers['sec-ch-ua-mobile'] === '?1' ? 'phone' : 'desktop'
    try {
      const tracked = presence.track(room, user, { device })
      response.on('close', () => tracked.unsubscribe())
    } catch (error) {
      if (!(error instanceof ValueError)) throw error
      const isFull = error.limit?.name === 'maxKeysPerPeer' || error.limit?.name === 'maxStateBytes'
      return void response.writeHead(isFull ? 503 : 400).end(error.message)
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
  const server = createServer(roomEvents(createPresence(gossip, { schema, graceMs: 2000 })))
  void shutDownOnSignal(gossip, server)
  gossip.delayReady('HTTP server', once(server.listen(0, '127.0.0.1'), 'listening'))
  await gossip.start()
  await gossip.ready()
  const { port } = server.address() as AddressInfo
  return {
    seed: `127.0.0.1:${gossip.address.port}`,
    get: (path: string) => fetch(`http://127.0.0.1:${port}${path}`),
    stop: () => gossip.leave().then(() => server.close()),
  }
}

const one = await startServer()
const other = await startServer(one.seed)

for (const path of ['//', `/lobby?user=${'x'.repeat(600)}`]) {
  const refused = await one.get(path)
  console.log(`${path.slice(0, 15)}: ${refused.status} ${await refused.text()}`)
}

const replaceBobsServer = async (oldTab: Response) => {
  await Promise.all([other.stop(), oldTab.text()])
  const newTab = await one.get('/lobby?user=bob')
  console.log('bob has reconnected, and closes his tab')
  await newTab.body?.cancel()
}

const { body } = await one.get('/lobby?user=ada')
const bobsTab = await other.get('/lobby?user=bob')
for await (const line of createInterface(Readable.from(body ?? []))) {
  if (!line.startsWith('data: ')) continue
  const text = JSON.parse(line.slice('data: '.length)) as string
  console.log(`ada sees: ${text}`)
  if (text === 'bob is online') void replaceBobsServer(bobsTab)
  if (text === 'bob is offline') await one.stop()
}
