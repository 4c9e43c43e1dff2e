import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { pipeline } from 'node:stream'
import { setTimeout as delay } from 'node:timers/promises'
import { noop } from 'rxjs'
import type { Address } from '../../../../src/lib/pure/address.js'
import { cleanUp } from './sockets.js'

const host = '127.0.0.1'

/**
 * Forwards each connection to the address returned by `backend`, and records traffic in both directions. Serves as a
 * load balancer or a wiretap.
 */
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

/** Starts a proxy to `backend` that limits each connection to `bytesPerSecond` in each direction. */
export const slowProxy = async (backend: Address, bytesPerSecond: number): Promise<Address> => {
  const partBytes = bytesPerSecond / 10
  async function* throttled(chunks: AsyncIterable<Buffer>): AsyncIterable<Buffer> {
    for await (const chunk of chunks) {
      for (let offset = 0; offset < chunk.length; offset += partBytes) {
        const part = chunk.subarray(offset, offset + partBytes)
        yield await delay((1000 * part.length) / bytesPerSecond, part, { ref: false })
      }
    }
  }
  const server = createServer((outside) => {
    const inside = connect(backend)
    cleanUp(() => [outside, inside].map((socket) => socket.destroy()))
    pipeline(outside, throttled, inside, noop)
    pipeline(inside, throttled, outside, noop)
  })
  await once(server.listen(0, host), 'listening')
  cleanUp(() => server.close())
  return { host, port: (server.address() as AddressInfo).port }
}

/** Decodes base64 payloads, which would otherwise hide text from the tests but not from an eavesdropper. */
const withoutBase64 = (lines: string): string =>
  lines.replace(/(?<=\["grapevine",")[^"]+/g, (text) => Buffer.from(text, 'base64').toString('latin1'))
