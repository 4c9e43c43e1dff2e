import { left, right } from 'fp-ts/lib/Either.js'
import { filter, take, toArray } from 'rxjs'
import { ConnectionPool, type Pooled } from '../../../../src/gossip/network/transport/connections/connection-pool.js'
import { nssocketDefaults } from '../../../../src/gossip/network/transport/tcp/options.js'
import { message } from './messages.js'
import { closeAll, listening, next } from './sockets.js'

afterEach(closeAll)

const dialling = (address: string): Pooled => ({ address, route: 'any', isDrained: () => false, destroy: jest.fn() })

test("the transport rate-limits dials to unknown addresses, so fake peers can't make it flood a host", async () => {
  const node = await listening()
  const peer = await listening()
  const known = next(peer.transport.received$)
  node.transport.send(peer.address, message(1))
  ;(await known).reply(message(2))
  await next(node.transport.received$)

  const notSent = new Promise<unknown[]>((resolve) => {
    const lost$ = node.transport.problems$.pipe(filter(({ detail }) => detail.includes('unknown addresses')))
    lost$.pipe(take(1000 - 128), toArray()).subscribe(resolve)
  })
  const clock = jest.spyOn(performance, 'now').mockReturnValue(performance.now()) // freeze time so the rate limit doesn't refill
  for (let port = 10_000; port < 11_000; port++) node.transport.send({ host: '127.0.0.9', port }, message(1))
  clock.mockRestore()
  expect(await notSent).toHaveLength(1000 - 128)

  const again = next(peer.transport.received$)
  node.transport.send(peer.address, message(3))
  await again
})

test("a burst of dials that never connect doesn't evict connections to real peers", () => {
  const pool = new ConnectionPool(nssocketDefaults)
  const connected = { ...dialling('connected:1'), isDrained: () => true }
  pool.add(connected, 0)
  pool.reached('known:1')
  for (let port = 1; port <= 1000; port++) pool.add(dialling(`silent:${port}`), 60_000)

  expect(connected.destroy).not.toHaveBeenCalled()
  expect(pool.add(dialling('known:1'), 60_000)).toEqual({})
})

test('only the first reply from an unknown address frees a slot for dialling another unknown address', () => {
  const pool = new ConnectionPool(nssocketDefaults)
  const dials = (port: number) => pool.add(dialling(`host:${port}`), 0).refusal === undefined
  for (let port = 1; port <= 128; port++) dials(port)
  pool.reached('host:1')
  pool.received('host:1', left({ kind: 'not-admitted', detail: 'a stranger' }))
  pool.received('host:1', right(message(1)))
  expect(dials(129)).toBe(false)

  const { cluster, sender } = message(1)
  for (const exchange of [1, 2])
    pool.received('host:1', right({ type: 'reply', cluster, sender, exchange, rows: [], deltas: [] }))
  expect([dials(129), dials(130)]).toEqual([true, false])
})

test('the pool can still dial a peer after reaching 5,000 other addresses', () => {
  const pool = new ConnectionPool(nssocketDefaults)
  const refusals = [...Array(5001).keys(), 0].flatMap((port, second) => {
    const connection = dialling(`10.0.0.1:${port}`)
    const { refusal } = pool.add(connection, 1000 * second)
    pool.reached(connection.address)
    pool.remove(connection)
    return refusal ?? []
  })
  expect(refusals).toEqual([])
})
