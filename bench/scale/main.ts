import { createRequire } from 'node:module'
import { resolve } from 'node:path'
import { generateKey } from '../../src/gossip/network/security/keyring.js'
import type * as Testing from '../../src/tools/testing/index.js'
import { clusterOf, Scenarios, type Setup } from '../detection/scenarios.js'
import { inChildProcess } from '../lib/child.js'
import { median, medianAndMax, paragraphs, progress, type Run, sideBySide, sum, whole } from '../lib/report.js'

const idleS = 30
const writes = 10
const lossS = 60

interface Plan {
  readonly checkout: string
  readonly size: number
  readonly runs: number
  readonly keys: boolean
}

/**
 * Measures simulated clusters of several sizes. It only uses the package's exports, so it can also measure another
 * checkout, using that checkout's simulator.
 */
export const run: Run = async ({
  quick,
  runs,
  baseline,
  keys = false,
  nodes = quick ? [3] : [3, 10, 30, 100, 300],
}) => {
  const table = async (checkout: string): Promise<string> => {
    const results: Record<string, string>[] = []
    for (const size of nodes) {
      progress(`${size} nodes of ${resolve(checkout)}`)
      results.push(await inChildProcess(import.meta.url, measure, { checkout, size, runs, keys }))
    }
    return sideBySide(
      nodes.map((size) => `${size} nodes`),
      results,
    )
  }
  return paragraphs(
    `The latency is 1 to 2 ms, and the nodes ${keys ? 'encrypt with a key' : 'do not encrypt'}. Each figure is the median across random seeds, with the longest ` +
      `time in parentheses. Messages per write exclude regular gossip rounds. False failures are reports that a live peer has failed, ` +
      `summed over ${lossS} s per run.`,
    await table('.'),
    ...(baseline === undefined ? [] : [`The same for ${baseline}:`, await table(baseline)]),
  )
}

export const measure = ({ checkout, size, runs, keys }: Plan): Promise<Record<string, string>> => {
  const testing = createRequire(resolve(checkout, 'package.json'))('grapevine-rx/testing') as typeof Testing
  const setup: Setup = { Cluster: testing.SimulatedCluster, options: keys ? { encryptionKeys: [generateKey()] } : {} }
  // Use more seeds for small clusters, which are cheap to simulate and give noisier results.
  const seeds = Array.from({ length: runs * (size < 30 ? 15 : size < 100 ? 5 : size < 300 ? 3 : 1) }, (_, i) => i + 1)
  const each = <T>(experiment: (scenarios: Scenarios) => T): T[] =>
    seeds.map((seed) => experiment(new Scenarios(size, seed, setup)))
  // These experiments can share a cluster, because only the last one disrupts it.
  const calm = each((scenarios) => ({
    idleBytes: idleBytesPerSecond(scenarios.cluster),
    messages: messagesPerWrite(scenarios.cluster),
    splitMs: scenarios.split(),
  }))
  const falseFailures = (loss: number): string => whole(sum(each((scenarios) => falseFailuresAt(loss, scenarios))))
  return Promise.resolve({
    'idle bytes per second per node': whole(median(calm.map(({ idleBytes }) => idleBytes))),
    'messages per small write per receiver': median(calm.map(({ messages }) => messages)).toFixed(1),
    'full discovery after a cold start': medianAndMax(seeds.map((seed) => coldStartMs(clusterOf(seed, setup), size))),
    'all report a killed process': medianAndMax(each((scenarios) => scenarios.kill().allMs)),
    'all report a hung process': medianAndMax(each((scenarios) => scenarios.hang().allMs)),
    'all report a vanished machine': medianAndMax(each((scenarios) => scenarios.vanish().allMs)),
    'all report the other half of a partition': medianAndMax(calm.map(({ splitMs }) => splitMs)),
    'false failures at 5 % loss': falseFailures(0.05),
    'false failures at 25 % loss': falseFailures(0.25),
    seeds: whole(seeds.length),
  })
}

/**
 * Starts all the nodes together, with the first as the seed, and returns the time until they have all discovered each
 * other.
 */
const coldStartMs = (cluster: Testing.SimulatedCluster, size: number): number => {
  let knownPairs = 0
  for (let i = 0; i < size; i++) {
    cluster.prepare(`n${i}`).membership$.subscribe(({ kind }) => {
      knownPairs += Number(kind === 'joined')
    })
    cluster.run(`n${i}`)
  }
  return cluster.runUntil(() => knownPairs === size * (size - 1), 60_000, 10) ?? Infinity
}

const idleBytesPerSecond = (cluster: Testing.SimulatedCluster): number => {
  const { network, names } = cluster
  // Prefer the nodes' counters, since only they include encryption overhead. They only count encoded messages, so
  // otherwise use the network's counter.
  const bytes = (): number =>
    network.encodes ? sum(names.map((name) => cluster.gossip(name).traffic.sent.bytes)) : network.traffic.bytes
  cluster.advanceBy(20_000) // let the startup traffic die down
  const before = bytes()
  cluster.advanceBy(idleS * 1000)
  return (bytes() - before) / idleS / names.length
}

const messagesPerWrite = (cluster: Testing.SimulatedCluster): number => {
  const { network, names } = cluster
  let messages = 0
  network.tap(({ type }) => {
    messages += Number(type !== 'digest' && type !== 'reply')
  })
  for (let i = 0; i < writes; i++) {
    cluster.gossip(names[i % names.length]!).set('load', i)
    cluster.advanceBy(1000)
  }
  network.tap(undefined)
  return messages / writes / (names.length - 1)
}

const falseFailuresAt = (loss: number, scenarios: Scenarios): number => {
  scenarios.cluster.network.setLinks({ loss })
  scenarios.cluster.advanceBy(lossS * 1000)
  return scenarios.falseFailures
}
