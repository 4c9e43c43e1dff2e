// The rolling upgrade in ../releases has no network faults, so it never opens a tunnel.
import { createMessages } from '../../../src/features/messages/index.js'
import { RecordLayer } from '../../../src/gossip/network/security/records.js'
import { SimulatedCluster } from '../../../src/tools/testing/index.js'

afterEach(() => jest.restoreAllMocks())

test("the relay's service name, signals and gossip key are pinned", () => {
  const wrap = jest.spyOn(RecordLayer.prototype, 'wrap')
  const cluster = new SimulatedCluster()
  cluster.start('relay')
  const a = createMessages(cluster.start('a'))
  createMessages(cluster.start('b'))
  cluster.advanceBy(3000)
  cluster.network.cut('a', 'b')
  cluster.network.blockInbound('b')
  a.send('b:7000', 'greeting', 'hello')
  cluster.advanceBy(9000)

  expect(cluster.gossip('a').namespace('relay').get('unreachable')).toEqual(['b:7000'])
  expect(wrap.mock.calls.map(([frame]) => String(frame))).toEqual(
    expect.arrayContaining([
      expect.stringContaining('"service":"grapevine-rx:relay"'),
      '{"kind":"forward","to":"b:7000"}',
      '{"kind":"offer"}',
      expect.stringMatching(/^{"kind":"open","remote":"[^"]+"}$/),
    ]),
  )
})
