// The clients run in a separate process and parse as little as possible, because their cost isn't part of the
// comparison.
import { createRequire } from 'node:module'

interface Socket {
  on(event: 'message', listener: (data: Buffer) => void): void
  send(text: string): void
}

const load = createRequire(import.meta.url)
const WebSocket = createRequire(load.resolve('engine.io'))('ws') as new (url: string) => Socket

/** Engine.IO 4 packet types. Engine.IO's own are a single digit, and Socket.IO's are `4` followed by a second digit. */
const open = '0'
const ping = '2'
const pong = '3'
const connect = '40'

process.on('message', (port: number) => {
  const socket = new WebSocket(`ws://127.0.0.1:${port}/socket.io/?EIO=4&transport=websocket`)
  socket.on('message', (data) => {
    const kind = String.fromCharCode(data[0]!)
    if (kind === open) socket.send(connect)
    else if (kind === ping) socket.send(pong)
  })
})
process.on('disconnect', () => process.exit(0))
