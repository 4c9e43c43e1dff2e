import { filter, take, toArray } from 'rxjs'
import { ConnectionPool } from '../../../src/network/transport/tcp/connection-pool.js'
import { message } from './messages.js'
import { closeAll, listening, next } from './sockets.js'

afterEach(closeAll)

test('a node does not flood a host at which somebody invents peers', async () => {
  const node = await listening()
  const peer = await listening()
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

test('only an answer makes room for a further unknown address, and only once', () => {
  const pool = new ConnectionPool({ maxOutboundConnections: 256 })
  const mayDial = (port: number): boolean => pool.add({ address: `a:${port}`, route: 'any' }, 0).refusal === undefined
  for (let port = 1; port <= 64; port++) mayDial(port)
  pool.reached('a:1')
  expect(mayDial(65)).toBe(false)
  pool.answered('a:1')
  pool.answered('a:1')
  expect([mayDial(65), mayDial(66)]).toEqual([true, false])
})
