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
  /** One in this many simulations encodes its messages in the wire format. */
  readonly encodeEvery: number
}

export const defaultSimulationConfig: SimulationConfig = {
  minNodes: 3,
  maxNodes: 8,
  minDurationMs: 20_000,
  maxDurationMs: 60_000,
  encodeEvery: 11,
}

/** Spare hosts for nodes to move to. */
const spareHosts = ['s0', 's1']

/**
 * Returns whether this random seed's simulation uses the default options. Odd seeds do, but keep their family's faults.
 */
export const hasDefaultOptions = (seed: number): boolean => seed % 2 === 1

/** Random seeds up to this one produce small simulations, because CI runs them. */
const lastPlainSeed = 40

/**
 * Returns whether this random seed's simulation is large: with more than 32 peers each, nodes start forwarding changes.
 * One in five simulations is large.
 */
const isLarge = (seed: number): boolean => seed > lastPlainSeed && seed % 5 === 3

/**
 * Returns whether this random seed's simulation throttles nodes. Five consecutive seeds in every 25 qualify, so one of
 * those five simulations is large.
 */
const isThrottled = (seed: number): boolean => seed > lastPlainSeed && Math.floor(seed / 5) % 5 === 1

/**
 * Returns whether this random seed's simulation has a congested writer. Two in twenty simulations do: one with default
 * options and one without. Neither is large.
 */
const isCongested = (seed: number): boolean => seed > lastPlainSeed && [6, 11].includes(seed % 20)

/**
 * Returns whether this random seed's simulation has zones. Three in seven large simulations do. Small ones don't, since
 * zones only affect the trees that large clusters use.
 */
const hasZones = (seed: number): boolean => isLarge(seed) && [2, 3, 4].includes(seed % 7)

/**
 * Returns whether this random seed's simulation starts calmly, so that its first faults strike while the nodes come to
 * rest, or afterwards. One in three does.
 */
const startsCalmly = (seed: number): boolean => seed > lastPlainSeed && seed % 3 === 0

/**
 * Limits for large simulations. They're expensive, so they run for less time and have fewer steady writers. Crashes and
 * partitions take the smaller ones below 33 peers and back.
 */
const large = { minNodes: 34, maxNodes: 40, minDurationMs: 15_000, maxDurationMs: 30_000, maxWriters: 2 }

/** Generates the simulation for a random seed. The same seed and config always produce the same simulation. */
export const drawSimulation = (seed: number, config: SimulationConfig = defaultSimulationConfig): FaultSimulation => {
  const random = seededRandom(seed)
  for (let i = 0; i < 8; i++) random() // adjacent seeds start with similar output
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
  // Draw these last, so that they don't affect the rest of the simulation.
  const own = drawMixed(dice, hosts, { nodes, options: all })
  const zones = hasZones(seed) ? drawZones(dice, hosts) : {}
  if (hasZones(seed)) actions.push(...lossOfZone(dice, zones, endsMs))
  if (isThrottled(seed)) actions.push(...throttling(dice, nodes, endsMs))
  if (isCongested(seed)) actions.push(...congestion(dice, nodes, endsMs))
  actions.sort((a, b) => a.atMs - b.atMs)
  const configuration = hasDefaultOptions(seed) ? { options: {} } : { options: all, own }
  const calmMs = startsCalmly(seed) ? dice.between(15_000, 30_000) : 0
  const timeline = { actions: actions.map((one) => ({ ...one, atMs: one.atMs + calmMs })), endsMs: endsMs + calmMs }
  return { seed, family: family.name, nodes, stableNames, ...configuration, zones, encode, ...timeline }
}

// Short grace periods make tombstone collection, resyncs and forgetting happen within a minute. `maxIntervalMs` bounds
// the failure detection time.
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

/** Makes one node write and delete constantly, so that resyncs race with tombstone collection. */
const steadyWork = (dice: Dice, family: Family, hosts: readonly string[], endsMs: number): Action[] => {
  const host = dice.one(hosts)
  const everyMs = dice.one(family.writeEveryMs)
  const draws = dice.one(family.steadyDraws)
  const fromMs = dice.between(0, endsMs)
  const times = Array.from({ length: dice.between(5, 150) }, (_, i) => fromMs + i * everyMs)
  return times.filter((atMs) => atMs < endsMs).map((atMs) => ({ atMs, ...dice.one(draws)(dice, [host]) }))
}

/** Assigns hosts to zones that model either a few regions or many machines. Some hosts get no zone. */
const drawZones = (dice: Dice, hosts: readonly string[]): Record<string, string> => {
  const count = dice.one([2, 3, 12])
  return Object.fromEntries(hosts.filter(() => dice.chance(0.9)).map((host) => [host, `z${dice.between(1, count)}`]))
}

/** Partitions, pauses or crashes all the nodes in one zone at the same time. */
const lossOfZone = (dice: Dice, zones: Record<string, string>, endsMs: number): Action[] => {
  const lost = dice.one(Object.values(zones))
  const hosts = Object.keys(zones).filter((host) => zones[host] === lost)
  const atMs = dice.between(0, endsMs)
  const kind = dice.one(['partition', 'pause', 'crash'] as const)
  return kind === 'partition' ? [{ atMs, kind, groups: [hosts] }] : hosts.map((node) => ({ atMs, kind, node }))
}

/**
 * Puts a CPU quota on one node, half of the nodes or all of them. An input that needs 1 ms of CPU takes 10 ms at 100
 * millicores, and 100 ms at 10 millicores.
 */
const throttling = (dice: Dice, nodes: readonly string[], endsMs: number): Action[] => {
  const count = dice.one([1, Math.ceil(nodes.length / 2), nodes.length])
  const atMs = dice.one([0, dice.between(0, Math.floor(endsMs / 2))])
  return dice.some(nodes, count).map((node) => ({ atMs, kind: 'throttle', node, costMs: dice.one([10, 25, 25, 100]) }))
}

/**
 * Slows down every link, and has one node write more than the links can carry for up to 10 s. Random faults alone
 * almost never cause writes to queue.
 */
const congestion = (dice: Dice, nodes: readonly string[], endsMs: number): Action[] => {
  const fromMs = dice.between(0, Math.floor(endsMs / 2))
  const node = dice.one(nodes)
  const times = Array.from({ length: dice.between(20, 50) }, (_, i) => fromMs + i * 200).filter((atMs) => atMs < endsMs)
  return [
    { atMs: fromMs, kind: 'links', rule: { bytesPerSecond: dice.one([4000, 20_000]) } },
    ...times.map((atMs): Action => ({ atMs, kind: 'write', node, keys: allKeys, bytes: 1000 })),
  ]
}
