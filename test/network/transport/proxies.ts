import { createSocket, type Socket } from 'node:dgram'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { type Address, formatAddress } from '../../../src/core/lib/address.js'
import { cleanUp } from './sockets.js'

const host = '127.0.0.1'

/** Forwards each flow to the address that `backend` returns for it, and records both directions: a load balancer, or a wiretap. */
export type Proxy = (backend: () => Address) => Promise<{ readonly address: string; readonly heard: () => string }>

export const tcpProxy: Proxy = async (backend) => {
  let heard = ''
  const server = createServer((outside) => {
    const inside = connect(backend())
    const close = () => [outside, inside].map((socket) => socket.destroy())
    cleanUp(close)
    for (const socket of [outside, inside]) {
      socket.on('error', close).on('data', (chunk: Buffer) => (heard += chunk.toString('latin1')))
    }
    outside.pipe(inside).pipe(outside)
  })
  await once(server.listen(0, host), 'listening')
  cleanUp(() => server.close())
  return { address: `${host}:${(server.address() as AddressInfo).port}`, heard: () => withoutBase64(heard) }
}

/** Base64 alone would hide a text from the tests, but not from an eavesdropper. */
const withoutBase64 = (lines: string): string =>
  lines.replace(/(?<=\["grapevine",")[^"]+/g, (text) => Buffer.from(text, 'base64').toString('latin1'))

export const udpProxy: Proxy = async (backend) => {
  let heard = ''
  const sockets: Socket[] = []
  const open = (): Socket => {
    const socket = createSocket('udp4').on('message', (datagram) => (heard += datagram.toString('latin1')))
    sockets.push(socket)
    return socket.bind(0, host)
  }
  const flows = new Map<string, { readonly inside: Socket; readonly to: Address }>()
  const outside: Socket = open().on('message', (datagram, { address, port }) => {
    const client = formatAddress({ host: address, port })
    const flow = flows.get(client) ?? {
      inside: open().on('message', (answer) => outside.send(answer, port, address)),
      to: backend(),
    }
    flows.set(client, flow)
    flow.inside.send(datagram, flow.to.port, flow.to.host)
  })
  await once(outside, 'listening')
  cleanUp(() => sockets.map((socket) => socket.close()))
  return { address: `${host}:${outside.address().port}`, heard: () => heard }
}
