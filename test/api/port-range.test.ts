import { createGossip, type Gossip } from 'grapevine-rx'
import { reservePorts } from '../support/ports.js'

const started: Gossip[] = []
afterEach(() => Promise.all(started.splice(0).map((gossip) => gossip.stop())))

const start = async (port: number | string): Promise<Gossip> => {
  const gossip = createGossip({ cluster: 'range', port })
  started.push(gossip)
  await gossip.start()
  return gossip
}

test('each node takes the first free port of its range, and start rejects if all are in use', async () => {
  const first = await start(await reservePorts())
  const { port } = first.address
  const range = `${port}-${port + 1}`
  const second = await start(range)
  expect(second.address.port).toBe(port + 1)
  await expect(start(range)).rejects.toThrow(`cannot listen on 127.0.0.1:${port + 1}: the port is in use`)
  await first.stop()
  expect((await start(range)).address.port).toBe(port)
})
