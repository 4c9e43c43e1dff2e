// A model of several machines, each with its interfaces and routes, on which `addressMoves$` runs in virtual time. A
// test that uses it must mock `node:os` and `routes.js`.
import * as os from 'node:os'
import { NEVER, VirtualTimeScheduler } from 'rxjs'
import { addressMoves$ } from '../../../src/gossip/node/peering/address-moves.js'
import { sourceAddressesFor } from '../../../src/gossip/node/peering/routes.js'

/** An address on a /24 subnet. Without a carrier, it isn't listed but keeps its routes, as on Linux. */
export interface Link {
  readonly address: string
  /** The machine's first gateway provides the default route. */
  readonly isGateway?: boolean
  /** Another subnet that this link has a static route to. */
  readonly leadsTo?: string | undefined
  fault?: 'removed' | 'no carrier' | undefined
}
export type Machine = Link[]

/** Whether the address is on one of the private networks, which are routed to each other and carry the cluster. */
export const isPrivate = (ip: string): boolean => ip.startsWith('10.')
const subnetOf = (ip: string): string => ip.slice(0, ip.lastIndexOf('.'))
export const listed = (machine: Machine): string[] => machine.flatMap(({ address, fault }) => (fault ? [] : [address]))

const route = (machine: Machine, ip: string): Link | undefined => {
  const links = machine.filter(({ fault }) => fault !== 'removed')
  return (
    links.find(({ address }) => address === ip) ??
    links.find(({ address }) => subnetOf(address) === subnetOf(ip)) ??
    links.find(({ leadsTo }) => leadsTo === subnetOf(ip)) ??
    links.find(({ isGateway }) => isGateway)
  )
}

/** Returns the machine that answers at `ip`. */
const dial = (from: Machine, ip: string, machines: readonly Machine[]): Machine | undefined => {
  const source = route(from, ip)
  if (source?.address === ip) return from
  const isOpen = isPrivate(ip) && source !== undefined && isPrivate(source.address) && source.fault === undefined
  return isOpen ? machines.find((machine) => listed(machine).includes(ip)) : undefined
}

export interface ModelOptions {
  /** The machines, each with the address that its workers start on. */
  readonly machines: readonly { readonly links: Machine; readonly original: string }[]
  readonly workers: number
  /** A private IP address, or a name that always resolves to the first machine's current private address. */
  readonly seed: string
  /** The order of a round's steps. With n nodes, steps below n gossip, and the next n check a node's address. */
  readonly order: readonly number[]
}

/**
 * Starts the workers. They only learn each other's addresses over paths that work. The real rule ignores its peers, but
 * the model offers them anyway, so that a rule that lets nodes lead each other astray fails here.
 */
export const startModel = ({ workers, seed, order, ...options }: ModelOptions) => {
  const machines = options.machines.map(({ links }) => links)
  const nodes = options.machines.flatMap(({ links, original }) =>
    Array.from({ length: workers }, (_, port) => ({
      machine: links,
      original,
      address: { host: original, port },
      hasWarned: false,
      scheduler: new VirtualTimeScheduler(),
    })),
  )
  type Node = (typeof nodes)[number]
  const views = new Map(nodes.map((node) => [node, nodes.map(({ address }) => ({ address, heardAt: 0 }))]))
  const moves: { to: string; hadOriginal: boolean; isToOriginal: boolean }[] = []
  const seedIps = (): string[] => (isPrivate(seed) ? [seed] : listed(machines[0]!).filter(isPrivate).slice(0, 1))
  let now = 0 // in rounds; exchanges advance it a little, so that later news wins
  let running = machines[0]!
  const links = () => ({ all: listed(running).map((address) => ({ address, cidr: `${address}/24` })) })
  jest.mocked(os.networkInterfaces).mockImplementation(links as never)
  const sourcesFor = (ips: readonly string[]): string[] => ips.flatMap((ip) => route(running, ip)?.address ?? [])
  jest.mocked(sourceAddressesFor).mockImplementation((ips) => Promise.resolve(sourcesFor(ips)))

  for (const node of nodes) {
    const { machine, original, scheduler } = node
    const peers = (isLive: boolean) =>
      new Set(views.get(node)!.filter(({ heardAt }, i) => nodes[i] !== node && heardAt > now - 1.5 === isLive))
    const core = Object.defineProperty({}, 'peers', { get: () => ({ live: peers(true), failed: peers(false) }) })
    const report = ({ kind }: { kind: string }): void => {
      if (kind === 'address-unreachable') node.hasWarned = true
    }
    const driver = { config: { seeds: [{ host: seed }] }, environment: { scheduler }, node: core, report } as never
    // A starting node only resolves its seeds up front if it has several addresses to choose from.
    const seedIpsAtStart = listed(machine).length > 1 ? seedIps() : undefined
    const bound = { host: '0.0.0.0', port: node.address.port }
    running = machine
    addressMoves$(() => node.address, bound, NEVER, driver, seedIpsAtStart).subscribe((address) => {
      const to = address.host
      moves.push({ to, hadOriginal: listed(machine).includes(original), isToOriginal: to === original })
      node.address = address
    })
  }

  /** Dials `ip`. If a node answers, both learn the newest addresses that either has heard of. */
  const exchange = (node: Node, ip: string, port: number): void => {
    const machine = dial(node.machine, ip, machines)
    const peer = nodes.find((other) => other.machine === machine && other.address.port === port) ?? node
    now += 1e-6
    const merged = nodes.map((other, i) => {
      if (other === node || other === peer) return { address: other.address, heardAt: now }
      const ours = views.get(node)![i]!
      return ours.heardAt > views.get(peer)![i]!.heardAt ? ours : views.get(peer)![i]!
    })
    views.set(node, merged).set(peer, merged)
  }
  const gossip = (node: Node): void => {
    for (const { address } of views.get(node)!) exchange(node, address.host, address.port)
    for (const ip of seedIps()) exchange(node, ip, 0)
  }
  const check = async ({ machine, scheduler }: Node): Promise<void> => {
    running = machine
    scheduler.maxFrames = now * 5000
    scheduler.flush()
    await Promise.resolve() // lets the route lookup finish
  }
  /** Runs rounds of five seconds, in which each node gossips once and checks its address once. */
  const run = async (rounds: number): Promise<void> => {
    for (let round = 0; round < rounds; round++) {
      now++
      for (const step of order.filter((step) => step < 2 * nodes.length)) {
        if (step < nodes.length) gossip(nodes[step]!)
        else await check(nodes[step - nodes.length]!)
      }
    }
  }
  /** Whether a healthy machine on the private network can reach the node at its advertised address. */
  const isReachable = ({ machine, address }: Node): boolean =>
    dial([{ address: '10.99.0.1', isGateway: true }], address.host, machines) === machine
  return { machines, nodes, moves, run, isReachable }
}
export type Model = ReturnType<typeof startModel>
