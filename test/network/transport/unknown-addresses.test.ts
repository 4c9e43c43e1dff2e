import { filter, take, toArray } from 'rxjs'
import { listeningUdp } from './datagrams.js'
import { message } from './messages.js'
import { closeAll, listening, next, type Node, several } from './sockets.js'

afterEach(closeAll)

const transports: readonly (readonly [string, () => Promise<Node>])[] = [
  ['TCP', listening],
  ['UDP', () => listeningUdp({ refusalWaitMs: 0 })],
]

test.each(transports)('a node does not flood a host at which somebody invents peers: over %s', async (_, create) => {
  const [node, peer] = [await create(), await create()]
  const known = next(peer.transport.received$)
  node.transport.send(peer.address, message(1))
  ;(await known).reply(message(2))
  await next(node.transport.received$)

  const notSent = new Promise<unknown[]>((resolve) => {
    const lost$ = node.transport.problems$.pipe(filter(({ kind }) => kind === 'not-sent'))
    lost$.pipe(take(900), toArray()).subscribe(resolve)
  })
  const clock = jest.spyOn(performance, 'now').mockReturnValue(performance.now()) // no refill during the burst
  for (let port = 10_000; port < 11_000; port++) node.transport.send({ host: '127.0.0.9', port }, message(1))
  clock.mockRestore()
  expect(await notSent).toHaveLength(900)

  const again = next(peer.transport.received$)
  node.transport.send(peer.address, message(3))
  await again
})

test.each(transports)(
  'the limit counts addresses, so a peer that only listens to rumors gets all: over %s',
  async (_, create) => {
    const [node, peer] = [await create(), await create()]
    for (let i = 0; i < 100; i++) node.transport.send(peer.address, message(i))
    expect(await several(peer.transport.received$, 100)).toHaveLength(100)
  },
)
