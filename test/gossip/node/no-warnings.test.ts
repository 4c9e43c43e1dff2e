import { createGossip } from '../../../src/gossip/index.js'
import { closeAll, cleanUp, next } from '../network/transport/sockets.js'

afterEach(closeAll)

test('three nodes start, restart and leave without reporting any warnings or errors', async () => {
  const reports: string[] = []
  const start = async (name: string, port: number, seeds: readonly string[]) => {
    const node = createGossip({ cluster: 'test', name, port, seeds })
    cleanUp(() => node.stop())
    node.diagnostics$.subscribe(({ severity, kind, message }) => {
      if (severity !== 'info') reports.push(`${name}: ${kind}: ${message}`)
    })
    await node.start()
    await node.joined()
    return node
  }
  const a = await start('a', 0, [])
  const seeds = [`127.0.0.1:${a.address.port}`]
  const b = await start('b', 0, seeds)
  const c = await start('c', 0, seeds)
  await Promise.all([a, b, c].map((node) => next(node.peers$, ({ size }) => size === 2)))

  const restarted = next(a.membership$, ({ kind }) => kind === 'restarted')
  await c.leave()
  const again = await start('c', c.address.port, seeds)
  expect(await restarted).toMatchObject({ peer: 'c' })

  for (const node of [b, again, a]) await node.leave()
  expect(reports).toEqual([])
})
