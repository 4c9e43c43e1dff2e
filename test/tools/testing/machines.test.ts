import type { Failure, Gossip } from 'grapevine-rx'
import { differences, SimulatedCluster } from 'grapevine-rx/testing'

const twoOnEachMachine = (): SimulatedCluster => {
  const cluster = new SimulatedCluster()
  for (const machine of ['m1', 'm2', 'm3']) cluster.startMany([`${machine}a`, `${machine}b`], { machine })
  cluster.advanceBy(3000)
  return cluster
}

const livePeersOf = ({ peers }: Pick<Gossip, 'peers'>): string[] =>
  [...peers.values()].flatMap(({ status, address }) => (status === 'alive' ? [address.host] : [])).sort()

test("a simulated node's zone is its machine, unless its options set one", () => {
  const cluster = new SimulatedCluster()
  const a = cluster.start('a', { machine: 'm1' })
  cluster.start('b', { machine: 'm1', options: { zone: 'east' } })
  cluster.start('c')
  cluster.advanceBy(2000)
  expect([...a.members.values()].map(({ zone }) => zone)).toEqual(['m1', 'east', 'c'])
  expect(cluster.namesOn('m1')).toEqual(['a', 'b'])
})

test("switchOff kills a machine's processes silently, so their peers take seconds to notice", () => {
  const cluster = twoOnEachMachine()
  const failures: Failure[] = []
  cluster.gossip('m1a').failures$.subscribe((failure) => failures.push(failure))
  const switchedOffAt = cluster.time('m1a').clock().wallMs
  cluster.switchOff('m2')
  cluster.advanceBy(15_000)
  expect(cluster.names).toEqual(['m1a', 'm1b', 'm3a', 'm3b'])
  expect(failures.map(({ address }) => address.host).sort()).toEqual(['m2a', 'm2b'])
  // `silentForMs` can be shorter, because a process's last heartbeat may arrive late, through another node.
  for (const { at } of failures) expect(at - switchedOffAt).toBeGreaterThan(2000)
})

test('a write in flight when its machine is switched off never arrives, even after the machine is back on', () => {
  const cluster = twoOnEachMachine()
  cluster.gossip('m2a').set('last', true)
  cluster.advanceBy(0)
  cluster.switchOff('m2')
  cluster.switchOn('m2')
  cluster.advanceBy(15_000)
  expect(cluster.gossip('m1a').value('m2a:7000', 'last')).toBeUndefined()
})

test('a node can only restart once its machine is switched back on', () => {
  const cluster = twoOnEachMachine()
  cluster.switchOff('m2')
  cluster.advanceBy(15_000)
  expect(() => cluster.restart('m2a')).toThrow('call switchOn("m2") first')
  cluster.switchOn('m2')
  cluster.restart('m2a')
  cluster.advanceBy(5000)
  expect(cluster.gossip('m1a').peers.get('m2a:7000')).toMatchObject({ status: 'alive', zone: 'm2' })
})

test('nodes on an isolated machine, including newly started ones, reach only each other until the network heals', () => {
  const cluster = twoOnEachMachine()
  cluster.network.isolate('m2')
  cluster.start('m2c', { machine: 'm2', seeds: ['m1a', 'm2a'] })
  cluster.advanceBy(20_000)
  expect(livePeersOf(cluster.gossip('m2a'))).toEqual(['m2b', 'm2c'])
  expect(livePeersOf(cluster.gossip('m1a'))).toEqual(['m1b', 'm3a', 'm3b'])
  cluster.network.heal()
  expect(cluster.runUntil(() => differences(cluster).length === 0, 60_000)).toBeDefined()
})

test('switchOff and isolate throw for an unknown machine', () => {
  const cluster = twoOnEachMachine()
  expect(() => cluster.switchOff('m4')).toThrow('unknown machine m4')
  expect(() => cluster.network.isolate('m1a')).toThrow('unknown machine m1a')
})
