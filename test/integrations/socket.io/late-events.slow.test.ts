import { Site } from './simulated.js'

test('events emitted after the node has left reach local clients, and cause a single diagnostic', async () => {
  const site = new Site()
  const [a] = await site.startThree()
  const client = await site.connect(a)
  await site.settle(a.gossip.leave())
  for (const value of [1, 2, 3]) a.emit('x', value)
  await site.advance(100)
  await site.close()
  expect([client.heard, site.diagnostics.map(({ kind }) => kind)]).toEqual([[1, 2, 3], ['write-refused']])
})
