import type * as LocalAddress from '../../../src/api/local-address.js'
import type { FlatOptions } from '../../../src/api/options/config.js'
import { RecordedCluster, type RecordedNode } from '../recorded-cluster.js'
import { hosts } from '../support.js'

/** The address that the operating system shows for each simulated host. */
const mockAddresses = new Map<string, string>()

// All simulated nodes share the network interfaces of one process, so this gives each host its own.
jest.mock('../../../src/api/local-address.js', (): typeof LocalAddress => ({
  ...jest.requireActual<typeof LocalAddress>('../../../src/api/local-address.js'),
  isDiscovered: () => true,
  movedHost: (current, { host }) => (mockAddresses.get(host) === current.host ? undefined : mockAddresses.get(host)),
}))

const names = hosts(8)

/** Eight nodes, each at the address `old-` and its name. The seed `service` always leads to n0. */
const settled = (settings: FlatOptions = {}, seed = 1) => {
  mockAddresses.clear()
  const cluster = new RecordedCluster(settings, { seed })
  cluster.network.setDns('service', ['n0'])
  const nodes = names.map((name) => {
    cluster.network.setDns(`old-${name}`, [name])
    return cluster.add(name, { seeds: name === 'n0' ? [] : ['service'], options: { advertise: `old-${name}:7000` } })
  })
  for (const { gossip } of nodes) gossip.set('load', 1)
  cluster.advanceBy(10_000)
  for (const { events, updates } of nodes) events.length = updates.length = 0
  /** Makes the old addresses of these hosts silent, and gives them new ones. */
  const move = (...movers: readonly string[]): void => {
    cluster.network.partition(['void'])
    for (const host of movers) {
      cluster.network.setDns(`old-${host}`, ['void'])
      cluster.network.setDns(`new-${host}`, [host])
      cluster.resetConnections(host)
      mockAddresses.set(host, `new-${host}`)
    }
  }
  return { cluster, nodes, move }
}

const expectAddressesKnown = (nodes: readonly RecordedNode[]): void => {
  const current = names.map((name) => mockAddresses.get(name) ?? `old-${name}`)
  for (const { gossip } of nodes) expect(names.map((name) => gossip.members.get(name)?.address.host)).toEqual(current)
}

test.each([1, 5, 8])(
  'if %i of 8 nodes move at once, all learn the addresses without a membership event or an update',
  (count) => {
    const { cluster, nodes, move } = settled({}, count)
    move(...names.slice(0, count))
    cluster.advanceBy(10_000)
    expectAddressesKnown(nodes)
    expect(nodes.flatMap(({ events, updates }) => [...events, ...updates])).toEqual([])
  },
)

test('a node that gets no rumor and never hears from the mover learns its address from the exchanges with others', () => {
  const { cluster, nodes, move } = settled({ rumorFanout: 0 })
  cluster.network.cut('n1', 'n2')
  move('n1')
  cluster.advanceBy(15_000)
  expectAddressesKnown(nodes)
})

test('a delayed delta from before a move does not bring the former address back', () => {
  const { cluster, nodes, move } = settled()
  const delayed = nodes[1]!.delta({ fromVersion: 1 })
  move('n1')
  cluster.advanceBy(10_000)
  nodes[2]!.tell(delayed)
  expectAddressesKnown(nodes)
})

test('a node that moves during a long outage recovers, and is not reported as restarted', () => {
  const { cluster, nodes, move } = settled()
  cluster.network.partition(['n1'])
  cluster.advanceBy(20_000)
  move('n1')
  cluster.advanceBy(15_000) // the node needs up to 5 s to notice its move
  expectAddressesKnown(nodes)
  expect(nodes[0]!.eventsOf('n1')).toEqual(['failed', 'recovered'])
})
