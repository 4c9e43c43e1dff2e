import net from 'node:net'
import { filter, firstValueFrom, timeout } from 'rxjs'
import { reservePorts } from '../../support/ports.js'

/** How long Windows takes to report that another machine refused a connection, since it retries the SYN first. */
const refusalDelayMs = 2030

afterEach(() => jest.restoreAllMocks())

/** Redirects all connections to loopback, and delays "connection refused" errors as Windows does. */
const delayRefusals = (): void => {
  const { connect } = net
  const connectSlowly = (options: net.TcpNetConnectOpts): net.Socket => {
    const socket = connect({ ...options, host: '127.0.0.1' })
    const destroy = socket.destroy.bind(socket)
    socket.destroy = (error?: NodeJS.ErrnoException) => {
      if (error?.code === 'ECONNREFUSED') setTimeout(destroy, refusalDelayMs, error).unref()
      else destroy(error)
      return socket
    }
    return socket
  }
  jest.spyOn(net, 'connect').mockImplementation(connectSlowly as typeof net.connect)
}

test('a node on Windows bootstraps a cluster even if a seed on another machine is down', async () => {
  Object.defineProperty(process, 'platform', { value: 'win32' }) // each test file has its own copy of `process`
  const { createGossip } = await import('grapevine-rx')
  delayRefusals()
  const port = await reservePorts()
  const advertise = `192.0.2.1:${port}`
  const gossip = createGossip({
    cluster: 'orders',
    port,
    advertise,
    encryptionKeys: ['plain'],
    seeds: () => [advertise, `192.0.2.2:${port + 1}`],
  })
  try {
    await gossip.start()
    const ready$ = gossip.status$.pipe(filter((status) => status === 'ready'))
    await firstValueFrom(ready$.pipe(timeout(40_000)))
    expect(gossip.members.size).toBe(1)
  } finally {
    await gossip.stop()
  }
})
