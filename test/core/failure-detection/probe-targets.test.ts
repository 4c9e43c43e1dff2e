import { SilentPeers } from '../../../src/core/detection/probes.js'
import { Parts } from '../support/context.js'

/** Counts the probes that a node sends to silent peers in ten heartbeats. */
const probed = (peers: number, silentMs: number, talking = 0): number => {
  const parts = new Parts({ probers: 8 })
  for (let i = 0; i < peers; i++) parts.meet(`n${i}`)
  const silent = new SilentPeers(parts.context, parts.peers)
  parts.nowMs = silentMs
  for (let i = 0; i < talking; i++) parts.meet(`t${i}`)
  let probes = 0
  for (let i = 0; i < 10; i++) probes += silent.next().length
  return probes
}

test('peers that are silent for longer than usual are probed', () => {
  expect(probed(4, 3000)).toBe(0)
  expect(probed(4, 10_000)).toBe(40)
})

test('the nodes share the probes of a few silent peers', () => {
  // 8 of 90 nodes probe each of the 10 at each heartbeat
  expect(probed(10, 10_000, 89)).toBeGreaterThan(2)
  expect(probed(10, 10_000, 89)).toBeLessThan(20)
})

test.each([100, 2000])('a node that hears none of its %i peers probes 32 of them at each heartbeat', (peers) => {
  expect(probed(peers, 10_000)).toBe(320)
})

test('a node without peers probes nobody', () => {
  expect(probed(0, 10_000)).toBe(0)
})
