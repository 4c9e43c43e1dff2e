import { seededRandom } from '../../../../src/lib/random.js'
import { Dice } from './dice.js'
import { allKeys } from './draw-faults.js'
import { families, type Family, smallMessages } from './families.js'
import { drawMixed } from './mixed.js'
import type { Action, FaultSimulation } from './simulation.js'

/** Limits for the generated simulations. */
export interface SimulationConfig {
  readonly minNodes: number
  readonly maxNodes: number
  readonly minDurationMs: number
  readonly maxDurationMs: number
  /** One simulation in so many goes through the wire format. */
  readonly encodeEvery: number
}

export const defaultSimulationConfig: SimulationConfig = {
  minNodes: 3,
  maxNodes: 8,
  minDurationMs: 20_000,
  maxDurationMs: 60_000,
  encodeEvery: 11,
}

/** Spare hosts for nodes that move. */
const spareHosts = ['s0', 's1']

/** Every second simulation has the faults of its family, but sets no option. */
export const hasDefaultOptions = (seed: number): boolean => seed % 2 === 1

/** CI runs the simulations up to this seed, so they are small. */
const lastPlainSeed = 40

/** Every fifth simulation has more than 32 peers for each node, so that the nodes relay news. */
const isLarge = (seed: number): boolean => seed > lastPlainSeed && seed % 5 === 3

/** Five consecutive simulations in 25 have throttled nodes, so one of those is large. */
const isThrottled = (seed: number): boolean => seed > lastPlainSeed && Math.floor(seed / 5) % 5 === 1

/** Two simulations in twenty have a congested writer: one with default options, and one with others. Neither is large. */
const isCongested = (seed: number): boolean => seed > lastPlainSeed && [6, 11].includes(seed % 20)

/** Zones shape only the trees of large clusters. Three in seven of those have zones. */
const hasZones = (seed: number): boolean => isLarge(seed) && [2, 3, 4].includes(seed % 7)

/**
 * Large simulations are expensive, so they are shorter and have fewer steady writers.
 * Crashes and partitions take the smaller of these clusters below 33 peers and back.
 */
const large = { minNodes: 34, maxNodes: 40, minDurationMs: 15_000, maxDurationMs: 30_000, maxWriters: 2 }

/** The simulation of a seed: the same seed and configuration give the same list. */
export const drawSimulation = (seed: number, config: SimulationConfig = defaultSimulationConfig): FaultSimulation => {
  const random = seededRandom(seed)
  for (let i = 0; i < 8; i++) random() // neighbouring seeds begin alike
  const dice = new Dice(random)
  const family = dice.one(families)
  const limits = isLarge(seed) ? { ...large, crowd: 1 } : { ...config, crowd: family.crowd, maxWriters: Infinity }
  const size = limits.crowd * dice.between(limits.minNodes, limits.maxNodes)
  const nodes = Array.from({ length: size }, (_, i) => `n${i}`)
  const endsMs = dice.between(limits.minDurationMs, limits.maxDurationMs)
  const options = { ...drawOptions(dice), ...family.options(dice, nodes.length) }
  const stableNames = family.stableNames(dice)
  const hosts = stableNames ? [...nodes, ...spareHosts] : nodes
  const faults = family.faults(dice, stableNames)
  const actions: Action[] = Array.from({ length: dice.between(10, 60) }, () => ({
    atMs: dice.between(0, endsMs),
    ...dice.one(faults)(dice, hosts),
  }))
  for (let busy = Math.min(family.busy(dice, nodes.length), limits.maxWriters); busy > 0; busy--) {
    actions.push(...steadyWork(dice, family, hosts, endsMs))
  }
  const encode = seed % config.encodeEvery === 0
  const heartbeatIntervalMs = dice.one([1000, 1000, 1000, 100])
  const all = { ...options, heartbeatIntervalMs }
  // These are drawn last, so that they do not change the rest of the simulation.
  const own = drawMixed(dice, hosts, { nodes, options: all })
  const zones = hasZones(seed) ? drawZones(dice, hosts) : {}
  if (hasZones(seed)) actions.push(...lossOfZone(dice, zones, endsMs))
  if (isThrottled(seed)) actions.push(...throttling(dice, nodes, endsMs))
  if (isCongested(seed)) actions.push(...congestion(dice, nodes, endsMs))
  actions.sort((a, b) => a.atMs - b.atMs)
  const configuration = hasDefaultOptions(seed) ? { options: {} } : { options: all, own }
  return { seed, family: family.name, nodes, stableNames, ...configuration, zones, encode, actions, endsMs }
}

// Short grace times make collection, resyncs and forgetting happen within a minute. `maxIntervalMs` bounds the
// detection time.
const drawOptions = (dice: Dice): FaultSimulation['options'] => ({
  ...smallMessages(dice.one([1024, 1280, 1536, 2048, 4096, 65_536])),
  tombstoneGraceMs: dice.one([200, 800, 2000, 5000]) + dice.between(0, 500),
  failedGraceMs: dice.between(8000, 20_000),
  maxIntervalMs: 5000,
  seedBackoffCapMs: dice.one([2000, 5000]),
  phiDistribution: dice.chance(0.8) ? 'normal' : 'exponential',
  fanout: dice.one([1, 1, 2, 3]),
  partners: dice.one([0, 1, 2, 4]),
  roundJitterMs: dice.one([0, 100, 300]),
  maxPeers: 64,
  phiWindow: dice.one([10, 50]),
})

/** One node writes and deletes constantly, so that resyncs race with tombstone collection. */
const steadyWork = (dice: Dice, family: Family, hosts: readonly string[], endsMs: number): Action[] => {
  const host = dice.one(hosts)
  const everyMs = dice.one(family.writeEveryMs)
  const draws = dice.one(family.steadyDraws)
  const fromMs = dice.between(0, endsMs)
  const times = Array.from({ length: dice.between(5, 150) }, (_, i) => fromMs + i * everyMs)
  return times.filter((atMs) => atMs < endsMs).map((atMs) => ({ atMs, ...dice.one(draws)(dice, [host]) }))
}

/** A few regions or many machines. Some hosts set no zone. */
const drawZones = (dice: Dice, hosts: readonly string[]): Record<string, string> => {
  const count = dice.one([2, 3, 12])
  return Object.fromEntries(hosts.filter(() => dice.chance(0.9)).map((host) => [host, `z${dice.between(1, count)}`]))
}

/** All nodes of one zone are cut off, hang or crash at once. */
const lossOfZone = (dice: Dice, zones: Record<string, string>, endsMs: number): Action[] => {
  const lost = dice.one(Object.values(zones))
  const hosts = Object.keys(zones).filter((host) => zones[host] === lost)
  const atMs = dice.between(0, endsMs)
  const kind = dice.one(['partition', 'pause', 'crash'] as const)
  return kind === 'partition' ? [{ atMs, kind, groups: [hosts] }] : hosts.map((node) => ({ atMs, kind, node }))
}

/** One node, half of them or all get a quota. An input that needs 1 ms of CPU takes 10 ms at 100 millicores, and 100 ms at 10. */
const throttling = (dice: Dice, nodes: readonly string[], endsMs: number): Action[] => {
  const count = dice.one([1, Math.ceil(nodes.length / 2), nodes.length])
  const atMs = dice.one([0, dice.between(0, Math.floor(endsMs / 2))])
  return dice.some(nodes, count).map((node) => ({ atMs, kind: 'throttle', node, costMs: dice.one([10, 25, 25, 100]) }))
}

/** All links become slow, and one node writes more than they carry for up to 10 s. Random faults almost never make writes wait. */
const congestion = (dice: Dice, nodes: readonly string[], endsMs: number): Action[] => {
  const fromMs = dice.between(0, Math.floor(endsMs / 2))
  const node = dice.one(nodes)
  const times = Array.from({ length: dice.between(20, 50) }, (_, i) => fromMs + i * 200).filter((atMs) => atMs < endsMs)
  return [
    { atMs: fromMs, kind: 'links', rule: { bytesPerSecond: dice.one([4000, 20_000]) } },
    ...times.map((atMs): Action => ({ atMs, kind: 'write', node, keys: allKeys, bytes: 1000 })),
  ]
}
