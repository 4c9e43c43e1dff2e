import { filter, take, toArray } from 'rxjs'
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
    const lost$ = node.transport.problems$.pipe(filter(({ detail }) => detail.includes('unknown addresses')))
    lost$.pipe(take(1000 - 256), toArray()).subscribe(resolve)
  })
  const clock = jest.spyOn(performance, 'now').mockReturnValue(performance.now()) // no refill during the burst
  for (let port = 10_000; port < 11_000; port++) node.transport.send({ host: '127.0.0.9', port }, message(1))
  clock.mockRestore()
  expect(await notSent).toHaveLength(1000 - 256)

  const again = next(peer.transport.received$)
  node.transport.send(peer.address, message(3))
  await again
})
