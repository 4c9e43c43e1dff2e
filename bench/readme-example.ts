import { createRequire } from 'node:module'
import { setTimeout as delay } from 'node:timers/promises'

/** The example in the README of npm `grapevine`: a seed, twenty peers that listen, and an updater. */
export interface ReadmePlan {
  /** Whose `Gossiper` runs it. */
  readonly system: 'ours' | 'ancestor'
  /** Updates, one after the other; the first comes after 15 s, as in the example. */
  readonly updates: number
  /** How long the example runs in all. */
  readonly runMs: number
}

export interface ReadmeMeasures {
  /** For each update, the time until all twenty peers have it. */
  readonly lastPeerMs: readonly number[]
  /** User and system time of the whole process, with loading the package. */
  readonly cpuMs: number
}

/** What the example uses of either package. */
interface Gossiper {
  start(): void
  on(event: 'update', listener: (peer: string, key: string, value: unknown) => void): void
  setLocalState(key: string, value: unknown): void
}

type GossiperClass = new (options: { port: number; seeds?: readonly string[] }) => Gossiper

const load = async (system: ReadmePlan['system']): Promise<GossiperClass> => {
  if (system === 'ours') return (await import('../src/integrations/gossiper/index.js')).Gossiper
  return (createRequire(import.meta.url)('grapevine') as { Gossiper: GossiperClass }).Gossiper
}

const seeds = ['127.0.0.1:9000']
const firstUpdateMs = 15_000

/** Runs the example in this process. */
export const readmeExample = async (plan: ReadmePlan, progress: (text: string) => void): Promise<ReadmeMeasures> => {
  const startedAt = performance.now()
  const cpuBefore = process.cpuUsage()
  const Gossiper = await load(plan.system)
  new Gossiper({ port: 9000 }).start()
  const peers = Array.from({ length: 20 }, (_, i) => new Gossiper({ port: 9001 + i, seeds }))
  for (const peer of peers) peer.start()
  const updater = new Gossiper({ port: 9999, seeds })
  updater.start()
  await delay(firstUpdateMs)

  const lastPeerMs: number[] = []
  for (let i = 0; i < plan.updates; i++) {
    lastPeerMs.push(await update(updater, peers, i))
    await delay(1_000 * Math.random())
  }
  await delay(plan.runMs - (performance.now() - startedAt))
  const { user, system } = process.cpuUsage(cpuBefore)
  const measures = { lastPeerMs, cpuMs: (user + system) / 1000 }
  progress(
    `the last peer saw it after ${lastPeerMs.map((ms) => ms.toFixed(0)).join(', ')} ms; ${measures.cpuMs.toFixed(0)} ms CPU`,
  )
  return measures
}

/** Sets a value; resolves to the time until all peers have it. */
const update = async (updater: Gossiper, peers: readonly Gossiper[], value: number): Promise<number> => {
  const startedAt = performance.now()
  const seen = peers.map(
    (peer) => new Promise<void>((resolve) => peer.on('update', (_, __, told) => told === value && resolve())),
  )
  updater.setLocalState('somekey', value)
  await Promise.all(seen)
  return performance.now() - startedAt
}
