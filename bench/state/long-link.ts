import { SimulatedCluster } from '../../src/tools/testing/index.js'
import { key, valueOf } from './values.js'

/** Measures how long a new node takes to copy three peers' entries, in virtual time. Each entry is 120 bytes. */
export const catchUpMs = ({ entries, roundTripMs }: { entries: number; roundTripMs: number }): number => {
  const cluster = new SimulatedCluster({
    link: { latencyMs: roundTripMs / 2 },
    options: { encryptionKeys: [key.toString('base64')] },
  })
  const nodes = cluster.startMany(['a', 'b', 'c'])
  cluster.advanceBy(3000)
  for (let i = 0; i < entries; i++) nodes[i % nodes.length]!.set(`socket-0-${1e6 + i}`, valueOf(i, 1e7))
  cluster.advanceBy(10_000)
  let copied = 0
  cluster.start('newcomer').updates$.subscribe(() => {
    copied += 1
  })
  return cluster.runUntil(() => copied === entries, 60_000) ?? Infinity
}
