import { ValueError } from 'grapevine-rx'
import { Gossiper } from 'grapevine-rx/gossiper'
import { createSharedMap } from 'grapevine-rx/shared-map'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { sharedGraph } from '../support/oversized.js'
import { reservePorts } from '../support/ports.js'
import { Site } from './socket.io/simulated.js'

test('a shared map refuses an oversized value without reading it whole', () => {
  const map = createSharedMap(new SimulatedCluster().start('a'), 'plans')
  expect(() => map.set('key', sharedGraph(10_000) as never)).toThrow(
    expect.objectContaining({ code: 'VALUE', limit: { name: 'maxValueBytes', max: 2 ** 20 + 4096 } }) as Error,
  )
})

test('a Gossiper refuses an oversized value without reading it whole', async () => {
  const gossiper = new Gossiper({ port: await reservePorts() })
  expect(() => gossiper.setLocalState('key', sharedGraph(50_000))).toThrow(ValueError)
})

describe('the Socket.IO adapter refuses an oversized value without reading it whole', () => {
  let site: Site
  afterEach(() => site.close())
  const start = () => {
    site = new Site({ maxPayloadBytes: 8192 })
    return site.startThree()
  }

  test('in emit', async () => {
    const [a] = await start()
    expect(() => a.emit('x', sharedGraph(500))).toThrow(ValueError)
  })

  test('in serverSideEmitWithAck', async () => {
    const [a] = await start()
    await expect(site.settle(a.serverSideEmitWithAck('x', sharedGraph(500)))).rejects.toThrow(/maxPayloadBytes/)
  })

  test("in a server's acknowledgement", async () => {
    const [a, ...others] = await start()
    for (const other of others) other.on('x', (ack: (value: unknown) => void) => ack(sharedGraph(500)))
    await expect(site.settle(a.serverSideEmitWithAck('x'))).rejects.toThrow(/maxPayloadBytes/)
  })
})
