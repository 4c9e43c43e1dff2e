import { setupProperties } from './setups.js'
import { restingMs, World } from './world.js'

const violated = (properties: Record<string, boolean>): string[] =>
  Object.entries(properties).flatMap(([property, holds]) => (holds ? [] : property))

const neighborsOf = ({ cluster }: World, host: string): Set<string> => {
  const { ring } = cluster.node(host).peers
  return new Set(ring.neighbors(4).map(({ address }) => address.host))
}

/** A cluster comes to rest while it writes, and then falls idle. One node keeps probing another. */
const calm = (seed: number): string[] => {
  const world = new World(seed, [seed % 2 === 1 ? 14 : 4])
  const { cluster, hosts } = world
  // Pushes carry heartbeats, so a long run of renewals teaches phi to expect one every second.
  world.hasLeases = true
  world.run(3 * restingMs)
  world.hasLeases = false
  const startMs = cluster.now()
  const exchanges = world.watchExchanges()
  const phis: number[] = []
  const seconds = 30
  world.run(1000 * seconds, () => {
    cluster.gossip('n0').suspect('n1:7000')
    for (const host of hosts) phis.push(...cluster.node(host).phisAt(cluster.time(host).clock()).values())
    return false
  })
  const gapsMs = hosts.flatMap((host) => {
    const times = exchanges.filter(({ from, to }) => from === host || to === host).map(({ atMs }) => atMs)
    return [...times, cluster.now()].map((atMs, i) => atMs - (times[i - 1] ?? startMs))
  })
  return violated({
    'a node starts an exchange in about half of its rounds': exchanges.length < 0.75 * hosts.length * seconds,
    'a node takes part in an exchange at least every 1.4 s': Math.max(...gapsMs) <= 1400,
    "at most 1 in 1,000 of a healthy peer's phis exceeds 3": phis.filter((phi) => phi > 3).length <= phis.length / 1000,
  })
}

const detectionLimitsMs = { crash: 3000, pause: 12_000, switchOff: 12_000 }

/** A join ends the rest. A fault strikes right afterwards, as the nodes come to rest again, or later. */
const faults = (seed: number): string[] => {
  const world = new World(seed, [3, 5, 12])
  const { cluster, dice, hosts } = world
  world.hasLeases = dice.chance(0.5)
  world.run(dice.one([15_000, 17_000, restingMs]))
  world.add()
  world.run(dice.one([2000, 15_000, 17_000, restingMs]) + dice.between(0, 2000))

  const fault = dice.one(['crash', 'pause', 'switchOff'] as const)
  const victim = dice.one(hosts)
  const others = hosts.filter((host) => host !== victim)
  world.victims.add(victim)
  cluster[fault](victim)
  world.run(detectionLimitsMs[fault], () => world.reports(others, [victim]))
  const isDetected = world.reports(others, [victim])
  world.run(1500)
  const exchanges = world.watchExchanges()
  world.run(9000)
  return violated({
    'every node reports the fault in time': isDetected,
    'no healthy node fails or loses its lease': world.lost.isSubsetOf(world.victims),
    'after a status change, every node starts an exchange per round': others.every(
      (host) => exchanges.filter(({ from }) => from === host).length >= 8,
    ),
  })
}

/** A resting node loses its links to all of its neighbors, but can still reach the other peers. */
const cuts = (seed: number): string[] => {
  const world = new World(seed, [16, 20])
  const { cluster, dice, hosts } = world
  world.run(restingMs)
  const host = dice.one(hosts)
  const neighbors = neighborsOf(world, host)
  for (const neighbor of neighbors) cluster.network.cut(host, neighbor)
  const exchanges = world.watchExchanges()
  const gossipsWithOthers = () => exchanges.filter(({ from, to }) => from === host && !neighbors.has(to)).length >= 8
  world.run(40_000, gossipsWithOthers)
  return violated({ "a node that can't reach its neighbors gossips with other peers": gossipsWithOthers() })
}

/** Nothing happens in a cluster where most peers aren't a given node's neighbors. */
const strangers = (seed: number): string[] => {
  const world = new World(seed, [20])
  world.run(restingMs)
  const exchanges = world.watchExchanges()
  // Every node contacts the seed now and then.
  const hasStranger = () => exchanges.some(({ from, to }) => to !== 'n0' && !neighborsOf(world, from).has(to))
  world.run(90_000, hasStranger)
  return violated({ "resting nodes also gossip with peers that aren't their neighbors": hasStranger() })
}

/** A resting cluster splits in half. Most nodes on the other side aren't a given node's neighbors. */
const splits = (seed: number): string[] => {
  const world = new World(seed, [20])
  const { cluster, dice, hosts } = world
  world.run(restingMs)
  const some = dice.some(hosts, hosts.length / 2)
  const others = hosts.filter((host) => !some.includes(host))
  const isReported = () => world.reports(some, others) && world.reports(others, some)
  cluster.network.partition(some, others)
  world.run(7500, isReported)
  return violated({ 'both sides report a partition within 7.5 s': isReported() })
}

const setups = (seed: number): string[] => violated(setupProperties(seed))

const histories = { calm, faults, cuts, strangers, splits, setups }

export type HistoryKind = keyof typeof histories

/** Runs the histories with seeds from 1 to `seeds`, and returns each violation as "seed: property". */
export const violationsIn = (kind: HistoryKind, seeds: number): string[] =>
  Array.from({ length: seeds }, (_, i) => histories[kind](i + 1).map((property) => `${i + 1}: ${property}`)).flat()

/** Returns whether a history with a seed up to `seeds` violates the property. */
export const isViolated = (kind: HistoryKind, seeds: number, property: string): boolean =>
  Array.from({ length: seeds }, (_, i) => i + 1).some((seed) => histories[kind](seed).includes(property))
