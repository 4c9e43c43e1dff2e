import type { Gossip } from '../../../../src/gossip/index.js'
import { seededRandom } from '../../../../src/lib/random.js'
import { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'
import { Dice } from '../simulation/dice.js'

const conditions = ['healthy', 'slow', 'briefly paused', 'hung', 'crashed', 'cut off', 'leaving', 'full'] as const
type Condition = (typeof conditions)[number]

/** A peer in one of these conditions can take all the writes well within the timeout. */
const takesWrites: readonly Condition[] = ['healthy', 'slow', 'briefly paused']

/** A leaving node doesn't wait for an acknowledgment of this many bytes, so it can't tell whether they arrived. */
const goodbyeBytes = 16_384

/** The time that a process needs to exit after its goodbye. Its network then disappears, as a container's does. */
const exitMs = 500

const disturb = (cluster: SimulatedCluster, dice: Dice, name: string, condition: Condition): void => {
  if (condition === 'slow') cluster.network.setLink('writer', name, { bytesPerSecond: dice.between(80_000, 400_000) })
  else if (condition === 'crashed') cluster.crash(name)
  else if (condition === 'cut off') cluster.network.partition([name])
  else if (condition === 'leaving') cluster.leave(name)
  else if (condition === 'hung' || condition === 'briefly paused') cluster.pause(name)
  if (condition === 'briefly paused') cluster.scheduler.schedule(() => cluster.resume(name), dice.between(10, 3000))
}

/** Counts the writes that a reader lacks. A deleted key has the value `undefined`. */
const countMissing = (reader: Gossip, writer: Gossip, written: ReadonlyMap<string, string | undefined>): number => {
  const copy = reader.entries(writer.name)
  return [...written].filter(([key, value]) => copy.get(key) !== value).length
}

/**
 * Has a node make a random burst of writes and leave, with each of its peers in a random condition. Returns the
 * properties that the history violates.
 */
export const leaveViolations = (seed: number): string[] => {
  const dice = new Dice(seededRandom(seed))
  const cluster = new SimulatedCluster({ seed, link: { latencyMs: dice.magnitude(1, 30) } })
  const writer = cluster.start('writer')
  const peers = Array.from({ length: dice.between(1, 3) }, (_, i) => {
    const condition = dice.one(conditions)
    const options = condition === 'full' ? { limits: { maxStateBytes: 100_000 } } : {}
    return { host: `peer${i}`, condition, gossip: cluster.start(`peer${i}`, { options }) }
  })
  const written = new Map<string, string | undefined>()
  const write = (key: string, value: string | undefined): void => {
    written.set(key, value)
    if (value === undefined) writer.delete(key)
    else writer.set(key, value)
  }
  const oldKeys = dice.magnitude(1, 60)
  for (let i = 0; i < oldKeys; i++) write(`old:${i}`, 'x'.repeat(500))
  cluster.advanceBy(dice.between(3000, 4000))

  for (const { host, condition } of peers) disturb(cluster, dice, host, condition)
  const newKeys = dice.chance(0.5) ? dice.magnitude(1, 900) : dice.between(500, 900)
  for (let i = 0; i < newKeys; i++) write(`new:${i}`, 'y'.repeat(1000))
  for (let i = 0; i < oldKeys; i += 2) write(`old:${i}`, undefined)
  if (dice.chance(0.3)) cluster.advanceBy(dice.magnitude(1, 500))
  let reported = 0
  writer.diagnostics$.subscribe(({ kind, count = 0 }) => {
    if (kind === 'unconfirmed-writes') reported += count
  })
  cluster.leave('writer')
  const tookMs = cluster.runUntil(() => writer.status === 'stopped', 26_000, 10) ?? Infinity
  cluster.advanceBy(exitMs)
  for (const { host } of peers) cluster.network.cut('writer', host)
  for (const { host, condition } of peers) if (condition === 'hung') cluster.resume(host)
  cluster.advanceBy(5000)

  const staying = peers.filter(({ gossip }) => gossip.status !== 'stopped')
  const missing = (gossip: Gossip): number => countMissing(gossip, writer, written)
  const takers = staying.filter(({ condition }) => takesWrites.includes(condition))
  const fewestMissing = Math.min(...peers.map(({ gossip }) => missing(gossip)))
  const hasWaited = 1000 * newKeys > goodbyeBytes
  const properties = {
    'every peer that can take the last writes gets them': takers.every(({ gossip }) => missing(gossip) === 0),
    'every such peer sees the leave': takers.every(({ gossip }) => gossip.peers.get(writer.name)?.status === 'left'),
    'the writer reports the writes that reach no peer': !hasWaited || staying.length === 0 || reported >= fewestMissing,
    "the writer doesn't report writes that a peer takes": takers.length === 0 || reported === 0,
    'a leave beside a healthy peer ends within 6 s':
      tookMs <= (peers.some(({ condition }) => condition === 'healthy') ? 6000 : 25_000),
  }
  return Object.entries(properties).flatMap(([property, holds]) => (holds ? [] : property))
}
