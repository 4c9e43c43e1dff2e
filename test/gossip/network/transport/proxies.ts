import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import type { Address } from '../../../../src/lib/pure/address.js'
import { cleanUp } from './sockets.js'

const host = '127.0.0.1'

/** Forwards each flow to the address that `backend` returns for it, and records both directions: a load balancer, or a wiretap. */
type Proxy = (backend: () => Address) => Promise<{ readonly address: string; readonly heard: () => string }>

export const tcpProxy: Proxy = async (backend) => {
  let heard = ''
  const server = createServer((outside) => {
    const inside = connect(backend())
    const close = () => [outside, inside].map((socket) => socket.destroy())
    cleanUp(close)
    for (const socket of [outside, inside]) {
      socket.on('error', close).on('data', (chunk: Buffer) => {
        heard += chunk.toString('latin1')
      })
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
