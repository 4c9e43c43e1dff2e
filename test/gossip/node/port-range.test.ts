import { Server } from 'node:net'
import { createGossip, type Gossip } from 'grapevine-rx'
import { silentSeedMs } from '../../../src/gossip/core/state/peers/seeds.js'
import { closeAll, rawServer, unusedAddress } from '../network/transport/sockets.js'
import { withoutPauses } from '../../support/pauses.js'
import { reservePorts } from '../../support/ports.js'
import { record } from '../../support/virtual-cluster.js'

const started: Gossip[] = []
afterEach(() => Promise.all(started.splice(0).map((gossip) => gossip.stop())))
afterEach(closeAll)
afterEach(() => jest.restoreAllMocks())

const start = async (port: number | string): Promise<Gossip> => {
  const gossip = createGossip({ cluster: 'range', port })
  started.push(gossip)
  await gossip.start()
  return gossip
}

test('a node binds to the first free port in its range, and start rejects if all are in use', async () => {
  const first = await start(await reservePorts())
  const { port } = first.address
  const range = `${port}-${port + 1}`
  const second = await start(range)
  expect(second.address.port).toBe(port + 1)
  await expect(start(range)).rejects.toThrow(`cannot listen on 127.0.0.1:${port + 1}: the port is in use`)
  await first.stop()
  expect((await start(range)).address.port).toBe(port)
})

test('a node skips a port in its range that Windows has reserved', async () => {
  const port = await reservePorts()
  jest.spyOn(Server.prototype, 'listen').mockImplementationOnce(function (this: Server) {
    setImmediate(() => this.emit('error', Object.assign(new Error('listen EACCES'), { code: 'EACCES' })))
    return this
  })
  expect((await start(`${port}-${port + 1}`)).address.port).toBe(port + 1)
})

test("a node doesn't bind to a port that a server uses on all interfaces, though macOS and Windows allow it", async () => {
  const { port } = (await rawServer(await unusedAddress('0.0.0.0'))).address
  const listen = jest.spyOn(Server.prototype, 'listen')
  await expect(start(port)).rejects.toThrow('the port is in use')
  await start(`${port}-${port + 1}`)
  expect(listen.mock.calls[0]).toMatchObject([{ port: port + 1 }])
})

test("an HTTP server in the port range causes one warning, and doesn't delay the first node", async () => {
  const { server, address } = await rawServer(await unusedAddress())
  server.on('connection', (socket) => socket.once('data', () => socket.end('HTTP/1.1 400 Bad Request\r\n\r\n')))
  const range = `${address.port}-${address.port + 2}`
  const gossip = createGossip({ cluster: 'range', port: range, seeds: `127.0.0.1:${range}` })
  started.push(gossip)
  const diagnostics = record(withoutPauses(gossip.diagnostics$), ({ message }) => message)
  const startMs = performance.now()
  await gossip.start()
  await gossip.ready()
  expect(performance.now() - startMs).toBeLessThan(silentSeedMs)
  expect(diagnostics).toEqual([expect.stringContaining(`another program is listening on 127.0.0.1:${address.port}`)])
})
