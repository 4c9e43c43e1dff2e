import { Subject } from 'rxjs'
import type { Address } from '../../../../src/lib/pure/address.js'
import type * as AddressMoves from '../../../../src/gossip/node/peering/address-moves.js'
import type * as LocalAddress from '../../../../src/gossip/node/peering/local-address.js'
import type { FlatOptions } from '../../../../src/gossip/node/options/config.js'
import { RecordedCluster, type RecordedNode } from '../recorded-cluster.js'
import { hosts } from '../support.js'

/** One subject per simulated host, which emits the host's new address when it moves. */
const mockMoves = new Map<string, Subject<Address>>()

// All simulated nodes share one process's network interfaces, so the test has to tell each node when it has moved.
jest.mock('../../../../src/gossip/node/peering/local-address.js', (): typeof LocalAddress => ({
  ...jest.requireActual<typeof LocalAddress>('../../../../src/gossip/node/peering/local-address.js'),
  isDiscovered: () => true,
}))
jest.mock('../../../../src/gossip/node/peering/address-moves.js', (): typeof AddressMoves => ({
  addressMoves$: (_current, { host }) => mockMoves.get(host)!,
}))

const names = hosts(8)

/** Creates eight settled nodes, each advertising `old-<name>`. The `service` seed always resolves to n0. */
const settled = (settings: FlatOptions = {}, seed = 1) => {
  const cluster = new RecordedCluster(settings, { seed })
  cluster.network.setDns('service', ['n0'])
  const nodes = names.map((name) => {
    mockMoves.set(name, new Subject())
    cluster.network.setDns(`old-${name}`, [name])
    return cluster.add(name, { seeds: name === 'n0' ? [] : ['service'], options: { advertise: `old-${name}:7000` } })
  })
  for (const { gossip } of nodes) gossip.set('load', 1)
  cluster.advanceBy(5000)
  for (const { events, updates } of nodes) {
    events.length = 0
    updates.length = 0
  }
  /**
   * Disconnects the given hosts for `offlineMs`, then gives them new addresses. Their old addresses stop responding.
   */
  const move = (movers: readonly string[], offlineMs = 0): void => {
    cluster.network.partition(...movers.map((host) => [host]))
    cluster.advanceBy(offlineMs)
    cluster.network.partition(['void'])
    for (const host of movers) {
      cluster.network.setDns(`old-${host}`, ['void'])
      cluster.network.setDns(`new-${host}`, [host])
      cluster.resetConnections(host)
    }
    for (const host of movers) mockMoves.get(host)!.next({ host: `new-${host}`, port: 7000 })
  }

  return { cluster, nodes, move }
}

const expectAddressesKnown = (nodes: readonly RecordedNode[], movers: readonly string[]): void => {
  const current = names.map((name) => `${movers.includes(name) ? 'new' : 'old'}-${name}`)
  for (const { gossip } of nodes) expect(names.map((name) => gossip.members.get(name)?.address.host)).toEqual(current)
}

test.each([1, 5, 8])(
  'when %i of 8 nodes move together, all nodes learn the new addresses without emitting events or updates [slow]',
  (count) => {
    const { cluster, nodes, move } = settled({}, count)
    move(hosts(count), 1300)
    cluster.advanceBy(10_000)
    expectAddressesKnown(nodes, hosts(count))
    expect(nodes.flatMap(({ events, updates }) => [...events, ...updates])).toEqual([])
  },
)

test("a node learns a peer's new address through exchanges with others, without rumors or a direct link [slow]", () => {
  const { cluster, nodes, move } = settled({ rumorFanout: 0 })
  cluster.network.cut('n1', 'n2')
  move(['n1'])
  cluster.advanceBy(10_000)
  expectAddressesKnown(nodes, ['n1'])
})

test("a delayed delta from before an address change doesn't restore the old address", () => {
  const { cluster, nodes, move } = settled()
  const delayed = nodes[1]!.delta({ fromVersion: 1 })
  move(['n1'])
  cluster.advanceBy(10_000)
  nodes[2]!.tell(delayed)
  expectAddressesKnown(nodes, ['n1'])
})

test('a node that changes address during a long outage is reported as recovered, not restarted [slow]', () => {
  const { cluster, nodes, move } = settled()
  move(['n1'], 20_000)
  // The simulated host stays the same, so its closed connections still deliver messages with the old address for a while.
  cluster.advanceBy(30_000)
  expectAddressesKnown(nodes, ['n1'])
  expect(nodes[0]!.eventsOf('n1')).toEqual(['failed', 'recovered'])
})
