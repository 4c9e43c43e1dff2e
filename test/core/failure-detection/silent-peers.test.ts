import { SilentPeers } from '../../../src/core/failure-detection/silent-peers.js'
import { Parts } from '../support/context.js'

/** Counts the probes that a node sends to silent peers in ten heartbeats. */
const probed = (peers: number, silentMs: number): number => {
  const parts = new Parts({ probers: 8 })
  for (let i = 0; i < peers; i++) parts.meet(`n${i}`)
  const silent = new SilentPeers(parts.context, parts.peers)
  parts.nowMs = silentMs
  let probes = 0
  for (let i = 0; i < 10; i++) probes += silent.next().length
  return probes
}

test('peers that are silent for longer than usual are probed', () => {
  expect(probed(4, 3000)).toBe(0)
  expect(probed(4, 10_000)).toBe(40)
})

test('only a few nodes probe each silent peer, in a cluster of any size', () => {
  // 8 of 100 nodes probe it at each heartbeat: this one has 100 such peers
  expect(probed(100, 10_000)).toBeGreaterThan(50)
  expect(probed(100, 10_000)).toBeLessThanOrEqual(80)
  expect(probed(2000, 10_000)).toBeLessThanOrEqual(80)
})

test('a node without peers probes nobody', () => {
  expect(probed(0, 10_000)).toBe(0)
})
