// The clients run in a separate process and parse as little as possible, because their cost is not part of the comparison.
import { createRequire } from 'node:module'

interface Socket {
  on(event: 'message', listener: (data: Buffer) => void): void
  send(text: string): void
}

const load = createRequire(import.meta.url)
const WebSocket = createRequire(load.resolve('engine.io'))('ws') as new (url: string) => Socket

/** Packets of Engine.IO 4: its own begin with one digit, those of Socket.IO with `4` and another one. */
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
