// Runs `addressMoves$` on modelled machines. Their nodes only learn each other's addresses over paths that work, so a
// rule that lets nodes lead each other astray fails here.
import * as os from 'node:os'
import fc from 'fast-check'
import { NEVER, VirtualTimeScheduler } from 'rxjs'
import { addressMoves$ } from '../../../src/gossip/node/peering/address-moves.js'
import { sourceAddressesFor } from '../../../src/gossip/node/peering/routes.js'

jest.mock('node:os')
jest.mock('../../../src/gossip/node/peering/routes.js')

/** An address without a carrier isn't listed, but keeps its routes. The first gateway provides the default route. */
type Machine = { address: string; isGateway?: boolean; fault?: 'removed' | 'no carrier' | undefined }[]
const bridge = '172.17.0.1'
const networkOf = (ip: string): string => ip.slice(0, ip.lastIndexOf('.'))
const listed = (machine: Machine): Machine => machine.filter(({ fault }) => fault === undefined)
const withCidr = ({ address }: Machine[number]) => ({ address, cidr: `${address}/24` })
const has = (machine: Machine, ip: string): boolean => listed(machine).some(({ address }) => address === ip)
const route = (machine: Machine, ip: string): Machine[number] | undefined => {
  const links = machine.filter(({ fault }) => fault !== 'removed')
  const nearby = links.filter(({ address }) => networkOf(address) === networkOf(ip))
  return nearby.find(({ address }) => address === ip) ?? nearby[0] ?? links.find(({ isGateway }) => isGateway)
}
/** Returns the machine that answers at `ip`. Only the 10.x networks lead to other machines. */
const dial = (from: Machine, ip: string, machines: readonly Machine[]): Machine | undefined => {
  const source = route(from, ip)
  if (source?.address === ip) return from
  const isOpen = ip.startsWith('10.') && source?.address.startsWith('10.') && source.fault === undefined
  return isOpen ? machines.find((machine) => has(machine, ip)) : undefined
}
const hosts = (nodes: readonly { address: { host: string } }[]): string[] => nodes.map(({ address }) => address.host)

const someMachines = fc.constantFrom<number[]>([0, 1, 2], [0], [1], [0, 1])
const fault = fc.constantFrom('removed' as const, 'no carrier' as const)
const outage = fc.record({ fault, affected: someMachines, checks: fc.nat(4), hasGuestWifi: fc.boolean() })
const outages = fc.array(outage, { minLength: 1, maxLength: 3 })
const scenarios = fc.record({
  size: fc.constantFrom([2, 1], [3, 1], [2, 2], [2, 3]), // machines, and workers per machine
  uplink: fc.constantFrom('lan', 'lan and Wi-Fi', 'public', 'none'),
  spares: fc.subarray([bridge, '100.64.0.N']), // a tunnel; N is the machine's number
  seed: fc.constantFrom('10.0.0.1', 'seed.test'), // the name follows the first machine
  order: fc.shuffledSubarray([...Array(12).keys()], { minLength: 12 }), // of each node's gossip and check
  change: fc.constantFrom('none', 'new lease', 'add, then remove', 'floating address', 'undock', 'new network'),
  changed: someMachines,
})
type Scenario = typeof scenarios extends fc.Arbitrary<infer T> ? T : never
/** The documented limit: a node only finds another subnet if its address there is new and has the default route. */
const isSupported = ({ change, uplink }: Scenario): boolean =>
  change !== 'undock' && (change !== 'new network' || uplink.includes('lan'))

const startCluster = ({ size: [count, workers], uplink, spares, seed, order, change }: Scenario) => {
  const lans = Array.from({ length: count }, (_, i) => ({ address: `10.0.0.${i + 1}`, isGateway: /lan/.test(uplink) }))
  const gateways: string[] = { lan: [], 'lan and Wi-Fi': ['10.2.0.N'], public: ['203.0.113.N'], none: [] }[uplink]
  const machines = lans.map((lan, i): Machine => {
    const link = (ip: string) => ({ address: ip.replace('N', `${i + 1}`), isGateway: gateways.includes(ip) })
    return [lan, ...[...gateways, ...spares].map(link)]
  })
  if (change === 'floating address') machines[0]!.push({ address: '10.0.0.100' })
  const nodes = machines.flatMap((machine) => {
    const original = has(machine, '10.0.0.100') ? '10.0.0.100' : machine[0]!.address
    const start = { machine, original, address: { host: original, port: 0 } }
    return Array.from({ length: workers }, (_, port) => ({ ...start, port, scheduler: new VirtualTimeScheduler() }))
  })
  type Node = (typeof nodes)[number]
  const views = new Map(nodes.map((node) => [node, nodes.map(({ address }) => ({ address, heardAt: 0 }))]))
  let now = 0 // in checks; exchanges advance it a little, so that later news wins
  let running = machines[0]!
  jest.mocked(os.networkInterfaces).mockImplementation(() => ({ all: listed(running).map(withCidr) }) as never)
  const sourcesFor = (ips: readonly string[]): string[] => ips.flatMap((ip) => route(running, ip)?.address ?? [])
  jest.mocked(sourceAddressesFor).mockImplementation((ips) => Promise.resolve(sourcesFor(ips)))

  // The real rule ignores the peers. They're here to catch a future rule that doesn't.
  const moves: { to: string; leftOriginal: boolean }[] = []
  const warned = new Set<Node>()
  for (const node of nodes) {
    const { machine, original, scheduler } = node
    const peers = (isLive: boolean) =>
      new Set(views.get(node)!.filter(({ heardAt }, i) => nodes[i] !== node && heardAt > now - 1.5 === isLive))
    const core = Object.defineProperty({}, 'peers', { get: () => ({ live: peers(true), failed: peers(false) }) })
    const report = (): void => void warned.add(node)
    const driver = { config: { seeds: [{ host: seed }] }, environment: { scheduler }, node: core, report } as never
    running = machine
    addressMoves$(() => node.address, { host: '0.0.0.0', port: 0 }, NEVER, driver).subscribe((address) => {
      moves.push({ to: address.host, leftOriginal: node.address.host === original && has(machine, original) })
      node.address = address
    })
  }
  /** Dials `ip`. If a node answers, both learn the newest addresses that either has heard of. */
  const exchange = (node: Node, ip: string, port: number): void => {
    const machine = dial(node.machine, ip, machines)
    const peer = nodes.find((other) => other.machine === machine && other.port === port) ?? node
    now += 1e-6
    const merged = nodes.map((other, i) => {
      if (other === node || other === peer) return { address: other.address, heardAt: now }
      const ours = views.get(node)![i]!
      return ours.heardAt > views.get(peer)![i]!.heardAt ? ours : views.get(peer)![i]!
    })
    views.set(node, merged).set(peer, merged)
  }
  const gossip = (node: Node): void => {
    nodes.forEach(({ port }, i) => exchange(node, views.get(node)![i]!.address.host, port))
    exchange(node, seed === 'seed.test' ? (listed(machines[0]!)[0]?.address ?? '') : seed, 0)
  }
  const check = async ({ machine, scheduler }: Node): Promise<void> => {
    running = machine
    scheduler.maxFrames = now * 5000
    scheduler.flush()
    await Promise.resolve() // lets the route lookup finish
  }
  const run = async (rounds: number): Promise<void> => {
    for (let round = 0; round < rounds; round++) {
      now++
      for (const step of order.filter((step) => step < 2 * nodes.length)) {
        if (step < nodes.length) gossip(nodes[step]!)
        else await check(nodes[step - nodes.length]!)
      }
    }
  }
  const isReachable = ({ machine, address }: Node, host = address.host): boolean =>
    machines.every((from) => from === machine || dial(from, host, machines) === machine)
  return { machines, nodes, moves, warned, run, isReachable }
}

/** Starts a cluster, and changes its machines' addresses for good. */
const afterChange = async (scenario: Scenario) => {
  const { change, changed, uplink } = scenario
  const cluster = startCluster(scenario)
  const { machines, run } = cluster
  const movers = machines.filter((_, i) => changed.includes(i))
  const network = { 'new lease': '10.0.0', 'add, then remove': '10.0.0', 'new network': '10.1.0' }[change as string]
  if (network) movers.forEach((links, i) => links.splice(1, 0, { ...links[0], address: `${network}.${i + 11}` }))
  if (change === 'add, then remove') await run(1)
  if (network || (change === 'undock' && uplink === 'lan and Wi-Fi')) for (const links of movers) links.shift()
  if (change === 'floating address') machines[1]!.push(machines[0]!.pop()!)
  await run(1)
  return cluster
}

test('after a permanent change, nodes settle within one check, and are reachable or warn', async () => {
  const isFollowed = fc.asyncProperty(scenarios, async (scenario) => {
    const { nodes, moves, warned, run, isReachable } = await afterChange(scenario)
    moves.length = 0
    await run(7)
    expect(moves).toEqual([])
    const connected = nodes.filter((node) => node.machine.some(({ address }) => isReachable(node, address)))
    const lost = connected.filter((node) => !isReachable(node))
    expect(hosts(lost.filter((node) => !warned.has(node)))).toEqual([])
    if (isSupported(scenario)) expect(hosts(lost)).toEqual([])
  })
  await fc.assert(isFollowed, { numRuns: 100 })
})

test('one check after an outage, every node is back at the address that it had before', async () => {
  const leavesNoTrace = fc.asyncProperty(scenarios.filter(isSupported), outages, async (scenario, series) => {
    const { machines, nodes, moves, run } = await afterChange(scenario)
    const before = hosts(nodes)
    for (const [n, { fault, affected, checks, hasGuestWifi }] of series.entries()) {
      const hit = machines.filter((_, i) => affected.includes(i))
      const links = hit.flat().filter(({ address }) => /^10\.[01]\./.test(address))
      for (const link of links) link.fault = fault
      // A guest network isolates its clients, and the machines stay on it after the outage.
      if (hasGuestWifi) hit.forEach((links, i) => links.push({ address: `192.168.${n}.${i + 1}`, isGateway: true }))
      await run(checks)
      for (const link of links) link.fault = undefined
      await run(1)
      expect(hosts(nodes)).toEqual(before)
    }
    await run(2)
    expect(hosts(nodes)).toEqual(before)
    // No node left a working original address, or took a bridge, a tunnel or a public address.
    expect(moves.filter(({ to, leftOriginal }) => leftOriginal || !/^(10|192)\./.test(to))).toEqual([])
  })
  await fc.assert(leavesNoTrace, { numRuns: 100 })
})
