import { deltaOf } from '../../../src/core/anti-entropy/scuttle-depth.js'
import { formatAddress } from '../../../src/core/lib/address.js'
import type { Settings } from '../../../src/core/settings.js'
import type { LabNode } from '../../core/support/lab-node.js'
import { Lab } from '../../core/support/lab.js'
import { addressOf } from '../../core/support/make.js'

const names = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h']

/** The seed leads to `a`, also after its move. */
const settled = (settings: Partial<Settings> = {}, seed = 1): Lab => {
  const lab = new Lab(settings, seed)
  for (const name of names) lab.set(lab.add(name, { seeds: ['a', 'new-a'] }), 'load', 1)
  lab.run(15_000)
  for (const { events, updates } of lab.nodes) events.length = updates.length = 0
  return lab
}

/** The movers are cut off until they notice their new addresses. */
const move = (lab: Lab, movers: readonly LabNode[], noticedAfterMs: number): void => {
  const { reaches } = lab
  lab.reaches = (from, to) => !movers.includes(from) && !movers.includes(to)
  lab.run(noticedAfterMs)
  lab.reaches = reaches
  for (const node of movers) node.address = formatAddress(addressOf(`new-${node.name}`))
  for (const node of movers) lab.step(node, { kind: 'moved', address: addressOf(`new-${node.name}`) })
}

const expectAddressesKnown = ({ nodes }: Lab): void => {
  const current = nodes.map(({ address }) => address)
  for (const { node } of nodes)
    expect(names.map((name) => formatAddress(node.peers.stateOf(name)!.address))).toEqual(current)
}

test.each([1, 5, 8])(
  'if %i of 8 nodes move at once, all learn the addresses without a membership event or an update',
  (count) => {
    for (const seed of [1, 100, 200]) {
      const lab = settled({}, seed)
      move(lab, lab.nodes.slice(0, count), 1300)
      lab.run(10_000)
      expectAddressesKnown(lab)
      expect(lab.nodes.flatMap(({ events, updates }) => [...events, ...updates])).toEqual([])
    }
  },
)

test('a node that gets no rumor and never hears from the mover learns its address from the exchanges with others', () => {
  const lab = settled({ rumorFanout: 0 })
  lab.reaches = (from, to) => from.name !== 'b' || to.name !== 'c'
  move(lab, [lab.nodes[1]!], 0)
  lab.run(10_000)
  expectAddressesKnown(lab)
  expect(lab.nodes[2]!.node.peers.get('b')?.maxVersion).toBe(2)
})

test('a delayed delta from before a move does not bring the former address back', () => {
  const lab = settled()
  const [a, b, c] = lab.nodes as [LabNode, LabNode, LabNode]
  const delayed = deltaOf(b.node.own, 1, 1, [], lab.nowMs)
  move(lab, [b], 0)
  lab.run(5000)
  lab.tell(a, c, delayed)
  expectAddressesKnown(lab)
})

test('a node that moves during a long outage recovers, and is not reported as restarted', () => {
  const lab = settled()
  move(lab, [lab.nodes[1]!], 20_000)
  lab.run(10_000)
  expectAddressesKnown(lab)
  expect(lab.nodes[0]!.eventsOf('b')).toEqual(['failed', 'recovered'])
})

test('a mover whose probes fail asks its seeds several times a round', () => {
  const lab = settled()
  const mover = lab.add('mover', { seeds: ['service'] })
  lab.exchange(mover, lab.nodes[0]!)
  lab.run(5000)
  lab.reaches = (from, to) => from !== mover && to !== mover
  lab.dialled.clear()
  move(lab, [mover], 0)
  lab.run(2000)
  expect(lab.dialled.get(formatAddress(addressOf('service')))).toBeGreaterThanOrEqual(4)
})
