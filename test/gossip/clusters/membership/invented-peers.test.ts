import type { Message } from '../../../../src/gossip/core/state/messages/message.js'
import { jsonCodec } from '../../../../src/gossip/network/wire/codec.js'
import { testSessions } from '../../network/transport/json-codec.js'
import { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'
import { delta } from '../../core/support/make.js'

describe.each(['rumor', 'deltas', 'reply'] as const)("fake peers in an outsider's %s message", (type) => {
  test.each(['outsider', 'b'])('aren\'t added or dialled when the sender claims to be "%s"', (host) => {
    const cluster = new SimulatedCluster()
    const [a] = cluster.startMany(['a', 'b', 'c'])
    cluster.advanceBy(5000)
    const dialled = new Set<string>()
    cluster.network.tap((_message, _from, to) => dialled.add(to.host))
    const { generation } = cluster.node('b').own
    const sender = { name: `${host}:7000`, address: { host, port: 7000 }, generation }
    const deltas = Array.from({ length: 200 }, (_, i) =>
      delta({ name: `invented-${i}`, generation, address: { host: 'victim', port: i + 1 } }),
    )
    const message = { type, cluster: 'simulation', sender, deltas, exchange: 1, rows: [] } as Message
    const outsider = cluster.network.transport()
    outsider.bind(testSessions(jsonCodec()), { host: 'outsider', port: 7000 })

    for (let i = 0; i < 5; i++) {
      outsider.send(a.address, message)
      cluster.advanceBy(1000)
    }

    expect([...a.peers.keys()].sort()).toEqual(['b:7000', 'c:7000'])
    expect(dialled).not.toContain('victim')
  })
})

test('a confirmed rumor about a new peer reaches all nodes in less than a round [slow]', () => {
  const cluster = new SimulatedCluster({ link: { latencyMs: 2 } })
  const nodes = cluster.startMany(Array.from({ length: 30 }, (_, i) => `n${i}`))
  cluster.runUntilSettled()
  cluster.advanceBy(2000)
  cluster.start('new')
  cluster.advanceBy(400)
  expect(nodes.filter(({ peers }) => !peers.has('new:7000')).map(({ name }) => name)).toEqual([])
})
