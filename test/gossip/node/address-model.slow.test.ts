// Checks the address rule's guarantees on modelled machines, with random layouts, outages and permanent changes.
import * as fc from 'fast-check'
import { isPrivate, type Link, listed, type Model, startModel } from './modelled-machines.js'

jest.mock('node:os')
jest.mock('../../../src/gossip/node/peering/routes.js')

type ValueOf<A> = A extends fc.Arbitrary<infer T> ? T : never
const runs = { numRuns: 300 }
const bridge = '172.17.0.1'
const floating = '10.0.0.100'

/** In the addresses, N stands for the machine's number. */
const layouts = fc.record({
  size: fc.constantFrom([2, 1], [3, 1], [2, 2], [2, 3]), // machines, and workers per machine
  lan: fc.constantFrom('10.0.0.N', '10.0.N.1'), // one subnet, or one each with a static route to the seed's
  uplink: fc.constantFrom('lan', 'lan and Wi-Fi', 'public', 'none'),
  spares: fc.subarray([bridge, '100.64.0.N']), // Docker, and a tunnel
  sparesStartLate: fc.boolean(),
  startsOnFloating: fc.boolean(), // applies to the first machine, if all share a subnet
  seed: fc.constantFrom('IP address', 'name'),
  order: fc.shuffledSubarray([...Array(12).keys()], { minLength: 12 }),
})
type Layout = ValueOf<typeof layouts>

const someMachines = fc.constantFrom<number[]>([0, 1, 2], [0], [1], [0, 1])
const outages = fc.record({
  fault: fc.constantFrom('removed', 'no carrier'),
  affected: someMachines,
  rounds: fc.nat(4),
  hasGuestWifi: fc.boolean(),
})
const changes = fc.record({
  kind: fc.constantFrom('new lease', 'new subnet', 'floating address moves', 'address lost'),
  affected: someMachines,
  overlaps: fc.boolean(), // whether a new address appears a round before the old one goes
})
type Change = ValueOf<typeof changes>
const events = fc.array(fc.oneof(outages, changes), { minLength: 1, maxLength: 4 })

const start = async (layout: Layout) => {
  const { size, lan, uplink, spares, sparesStartLate, startsOnFloating, seed, order } = layout
  const numbered = (ip: string, i: number): string => ip.replace('N', `${i + 1}`)
  const sparesOf = (i: number): Link[] => spares.map((ip) => ({ address: numbered(ip, i) }))
  const gateways: string[] = { lan: [], 'lan and Wi-Fi': ['10.2.0.N'], public: ['203.0.113.N'], none: [] }[uplink]
  const leadsTo = lan === '10.0.N.1' ? '10.0.1' : undefined
  const machines = Array.from({ length: size[0] }, (_, i) => {
    const address = numbered(lan, i)
    const hasFloating = startsOnFloating && i === 0 && leadsTo === undefined
    const links: Link[] = [
      { address, isGateway: uplink.includes('lan'), leadsTo },
      ...gateways.map((ip) => ({ address: numbered(ip, i), isGateway: true })),
      ...(sparesStartLate ? [] : sparesOf(i)),
      ...(hasFloating ? [{ address: floating }] : []),
    ]
    return { links, original: hasFloating ? floating : address }
  })
  const atStart = machines.map(({ links }) => structuredClone(links))
  const model = startModel({
    machines,
    workers: size[1],
    seed: seed === 'name' ? 'seed.test' : numbered(lan, 0),
    order,
  })
  if (sparesStartLate) model.machines.forEach((links, i) => links.push(...sparesOf(i)))
  await model.run(1)
  const restore = (): void => model.machines.forEach((links, i) => links.splice(0, Infinity, ...atStart[i]!))
  return { ...model, restore }
}

const isLan = ({ address }: Link): boolean => /^10\.[01]\./.test(address)
const hostsOf = (nodes: Model['nodes']): string[] => nodes.map(({ address }) => address.host)

/** Takes the LAN away for a while. `n` numbers the event, so that its addresses are unique. */
const sufferOutage = async ({ machines, run }: Model, outage: ValueOf<typeof outages>, n: number): Promise<void> => {
  const hit = machines.filter((_, i) => outage.affected.includes(i))
  const lans = hit.flat().filter(isLan)
  for (const link of lans) link.fault = outage.fault
  // A guest network isolates its clients, and the machines stay on it after the outage.
  if (outage.hasGuestWifi) hit.forEach((links, i) => links.push({ address: `192.168.${n}.${i + 1}`, isGateway: true }))
  await run(outage.rounds)
  for (const link of lans) link.fault = undefined
}

/** Changes the machines' addresses for good. */
const applyChange = async ({ machines, run }: Model, { kind, affected, overlaps }: Change, n = 0): Promise<void> => {
  const isMoving = (link: Link): boolean =>
    isLan(link) && (link.address === floating) === (kind === 'floating address moves')
  const old = machines.flatMap((links, i) =>
    affected.includes(i) ? links.filter(isMoving).map((link) => ({ links, link, i })) : [],
  )
  for (const { links, link, i } of old) {
    const subnet = kind === 'new subnet' ? `10.1.${n}` : link.address.replace(/\.\d+$/, '')
    if (kind === 'new lease' || kind === 'new subnet')
      links.splice(1, 0, { ...link, address: `${subnet}.${10 * n + i + 11}` })
  }
  if (overlaps) await run(1)
  for (const { links, link } of old) links.splice(links.indexOf(link), 1)
  if (kind === 'floating address moves') machines[1]!.push(...old.map(({ link }) => link))
}

const play = async (model: Model, series: ValueOf<typeof events>): Promise<void> => {
  for (const [n, event] of series.entries()) {
    await ('kind' in event ? applyChange(model, event, n) : sufferOutage(model, event, n))
    await model.run(1)
  }
}

/**
 * Whether we promise that nodes follow the change, rather than warn. A node needs a route to find another subnet: either
 * the default route, or one to a seed whose IP address it learned at startup.
 */
const canFollow = ({ lan, uplink, spares, sparesStartLate, seed }: Layout, { kind }: Change): boolean => {
  if (kind !== 'new subnet') return kind !== 'address lost'
  const knowsSeedIp = seed === 'IP address' || uplink === 'public' || (spares.length > 0 && !sparesStartLate)
  return uplink.includes('lan') || (lan === '10.0.N.1' && knowsSeedIp)
}
const followedChanges = fc.tuple(layouts, changes).filter(([layout, change]) => canFollow(layout, change))

test('when the network returns to its starting state, every node returns to its original address', async () => {
  const returns = fc.property(layouts, events, async (layout, series) => {
    const model = await start(layout)
    await play(model, series)
    model.restore()
    await model.run(1)
    expect(hostsOf(model.nodes)).toEqual(model.nodes.map(({ original }) => original))
  })
  await fc.assert(returns, runs)
})

test('a node never leaves its original address while the machine has it', async () => {
  const stays = fc.property(layouts, events, async (layout, series) => {
    const model = await start(layout)
    await play(model, series)
    expect(model.moves.filter(({ hadOriginal, isToOriginal }) => hadOriginal && !isToOriginal)).toEqual([])
  })
  await fc.assert(stays, runs)
})

test('after a permanent change, each node is reachable or has warned, unless its machine has no address', async () => {
  const isReachableOrWarns = fc.property(layouts, changes, async (layout, change) => {
    const model = await start(layout)
    await applyChange(model, change)
    await model.run(7) // one check to notice, then 30 s
    const lost = model.nodes.filter((node) => listed(node.machine).length > 0 && !model.isReachable(node))
    expect(hostsOf(lost.filter(({ hasWarned }) => !hasWarned))).toEqual([])
  })
  await fc.assert(isReachableOrWarns, runs)
})

test("a node follows a new address on its subnet, or on the route to its seed, within one check and doesn't warn", async () => {
  const follows = fc.property(followedChanges, async ([layout, change]) => {
    const model = await start(layout)
    await applyChange(model, change)
    await model.run(1)
    expect(hostsOf(model.nodes.filter((node) => !model.isReachable(node)))).toEqual([])
    model.moves.length = 0
    await model.run(7)
    expect(model.moves).toEqual([])
    expect(hostsOf(model.nodes.filter(({ hasWarned }) => hasWarned))).toEqual([])
  })
  await fc.assert(follows, runs)
})

test('a node that has moved returns to its new address after an outage, without trying a bridge, tunnel or public one', async () => {
  const series = fc.array(outages, { minLength: 1, maxLength: 3 })
  const leavesNoTrace = fc.property(followedChanges, series, async ([layout, change], series) => {
    const model = await start(layout)
    await play(model, [change])
    const before = hostsOf(model.nodes)
    for (const [n, outage] of series.entries()) {
      await sufferOutage(model, outage, n)
      await model.run(1)
      expect(hostsOf(model.nodes)).toEqual(before)
    }
    expect(model.moves.filter(({ to }) => !isPrivate(to) && !to.startsWith('192.168.'))).toEqual([])
  })
  await fc.assert(leavesNoTrace, runs)
})
