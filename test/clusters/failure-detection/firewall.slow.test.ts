import { Lab } from '../../core/support/lab.js'
import type { LabNode } from '../../core/support/lab-node.js'

const names = Array.from({ length: 16 }, (_, i) => `n${i}`)

/** A cluster with small digests. The last node can dial all others, but cannot be dialled. */
const behindFirewall = (seed: number) => {
  const lab = new Lab({ rumorFanout: 3, maxDigestPeers: 3 }, seed)
  const nodes = lab.cluster(...names)
  lab.run(20_000)
  const [last] = nodes.slice(-1) as [LabNode]
  lab.reaches = (_, to, isAnswer) => to !== last || isAnswer
  const before = lab.sent.length
  const suspected = (): number =>
    lab.sent.slice(before).filter(({ message }) => message.type === 'rumor' && (message.suspicions?.length ?? 0) > 0)
      .length
  return { lab, nodes, last, suspected }
}

describe.each([1, 100, 200])('a node that nobody can reach, and that reaches others (%d)', (seed) => {
  it('learns of suspicions through replies, and is never declared failed', () => {
    const { lab, nodes, suspected } = behindFirewall(seed)
    lab.run(180_000)
    expect(suspected()).toBeGreaterThan(0)
    for (const node of nodes) expect(node.events.filter(({ kind }) => kind !== 'joined')).toEqual([])
  })

  it('is declared failed by all within a minute once it says nothing any more', () => {
    const { lab, nodes, last } = behindFirewall(seed)
    lab.run(30_000)
    last.stop()
    lab.run(60_000)
    for (const node of nodes.slice(0, -1)) expect(node.statuses[last.name]).toBe('failed')
  })
})
