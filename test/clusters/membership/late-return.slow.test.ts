import { Lab } from '../../core/support/lab.js'
import type { LabNode } from '../../core/support/lab-node.js'
import { addressOf } from '../../core/support/make.js'

const failedGraceMs = 60_000

/** How long the cluster takes to see a node that restarts after this time. */
const lackedForMs = (size: number, how: 'left' | 'crashed', goneMs: number): number => {
  const lab = new Lab({ rumorFanout: 3, failedGraceMs })
  const nodes = lab.cluster(...Array.from({ length: size }, (_, i) => `n${i}`))
  lab.run(20_000)
  const gone = nodes.at(-1)!
  const others = nodes.slice(0, -1)
  if (how === 'left') lab.leave(gone)
  lab.deliverAll()
  gone.stop()
  lab.run(goneMs)
  expect(new Set(others.map(({ statuses }) => statuses[gone.name]))).toEqual(
    new Set([how === 'left' ? 'left' : 'failed']),
  )
  const again = lab.add(gone.name, { seeds: ['n0'], ...(how === 'crashed' && { address: addressOf('elsewhere') }) })
  lab.set(again, 'role', 'worker')
  for (let i = 0; i < 10; i++) lab.advance(20) // the node has no peers yet, so the rumor has no receiver
  const backMs = lab.nowMs
  while (others.some((node) => node.map(gone.name)?.['role'] !== 'worker') && lab.nowMs - backMs < failedGraceMs)
    lab.run(500)
  return lab.nowMs - backMs
}

// In the second half of its grace time a peer is stored, but not gossiped. Its next generation must still spread.
describe('a node that restarts before its peers have forgotten it', () => {
  test.each([
    [2, 'left', 10_000],
    [2, 'left', 40_000],
    [8, 'left', 40_000],
    [8, 'crashed', 20_000],
    [8, 'crashed', 40_000],
  ] as const)('is accepted within 5 s: %d nodes, %s %d ms ago', (size, how, goneMs) => {
    expect(lackedForMs(size, how, goneMs)).toBeLessThanOrEqual(5000)
  })
})

// A machine that is restored from a snapshot continues the same generation with an old heartbeat.
describe('a node that is restored from a snapshot', () => {
  test.each([
    [3, 40_000],
    [3, 90_000],
    [10, 40_000],
    [10, 90_000],
  ])('is alive on all peers within 5 s: %d nodes, after %d ms', (size, goneMs) => {
    const lab = new Lab({ rumorFanout: 3, failedGraceMs })
    const nodes = lab.cluster(...Array.from({ length: size }, (_, i) => `n${i}`))
    lab.run(120_000)
    const gone = nodes.at(-1)!
    const others = nodes.slice(0, -1)
    gone.stop()
    lab.run(goneMs)
    lab.add(gone.name, { seeds: ['n0'], generation: gone.node.own.generation })
    lab.run(5000)
    for (const node of others) expect(node.statuses[gone.name]).toBe('alive')
  })
})

// A node that missed a goodbye has an older failure time than the time of the goodbye.
test('membership lists converge after a long-failed peer is reported as left', () => {
  const lab = new Lab({ failedGraceMs, rumorFanout: 3 })
  const nodes = lab.cluster(...Array.from({ length: 10 }, (_, i) => `n${i}`))
  const [first, last] = [nodes[0], nodes[9]] as [LabNode, LabNode]
  lab.run(20_000)
  lab.reaches = (from, to) => (from === first) === (to === first)
  lab.run(45_000)
  expect(first.statuses[last.name]).toBe('failed')
  lab.leave(last)
  lab.deliverAll()
  last.stop()
  lab.reaches = () => true
  lab.run(10_000)
  expect(first.statuses[last.name]).toBe('left')
})
