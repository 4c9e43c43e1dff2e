import net from 'node:net'
import { message } from './messages.js'
import { closeAll, listening, problem, unusedAddress } from './sockets.js'

afterEach(async () => {
  jest.restoreAllMocks()
  await closeAll()
})

/** Forces the source port to equal the dialled port, which the OS can do by chance if nothing is listening there. */
const takeTheDialledPort = (): void => {
  const connect = net.connect
  jest
    .spyOn(net, 'connect')
    .mockImplementation(((options: net.TcpNetConnectOpts) =>
      connect({ ...options, localAddress: options.host!, localPort: options.port })) as typeof net.connect)
}

// Other operating systems may reject a self-connection themselves, with different errors.
describe.each([
  ['IPv4', '127.0.0.1'],
  ['IPv6 [needs IPv6]', '::1'],
])('a socket that connects to itself over %s', (_, host) => {
  test('is treated as a refused connection, and leaves the port free [needs Linux]', async () => {
    const unused = await unusedAddress(host)
    const node = await listening({}, undefined, { host, port: 0 })
    takeTheDialledPort()
    const told = problem(node, 'unreachable')
    node.transport.send(unused, message(1))
    expect(await told).toMatchObject({ refused: true, detail: expect.stringContaining('ECONNREFUSED') as string })
    const back = await listening({}, undefined, unused)
    expect(back.address).toEqual(unused)
  })
})
