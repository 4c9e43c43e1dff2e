import type { Settings } from '../../../src/core/settings.js'
import { Lab } from '../../core/support/lab.js'
import type { LabNode } from '../../core/support/lab-node.js'
/** Nodes that have no room for what `b` publishes. */
const full = (settings: Partial<Settings> = {}): Lab => new Lab({ maxStateBytes: 5000, partners: 0, ...settings })

const publish = (lab: Lab, at: LabNode): void => {
  for (let i = 0; i < 30; i++) lab.set(at, `k${i}`, 'x'.repeat(300))
}

/** Counts the sent deltas about the node `of`. */
const offers = ({ sent }: Lab, of: LabNode): number =>
  sent.flatMap(({ message }) => ('deltas' in message ? message.deltas : [])).filter(({ name }) => name === of.name)
    .length

describe('a map that exceeds `maxStateBytes` of the receiver', () => {
  it('is not sent with the ack of a probe', () => {
    const lab = full()
    const [a, b] = lab.cluster('a', 'b', 'c', 'd', 'e') as [LabNode, LabNode]
    publish(lab, b)
    lab.run(120_000)
    expect(a.node.peers.backPressure.has('b')).toBe(true)
    lab.sent.length = 0
    for (let i = 0; i < 10; i++) {
      const b = a.node.peers.get('b')!
      ;(b.failedProbes ?? b.addFailedProbes(Infinity)).unanswered += 1
      lab.advance(500)
      lab.step(a, { kind: 'evaluation' })
      lab.deliverAll()
    }
    expect(lab.sent.filter(({ to, message }) => to === b && message.type === 'digest')).toHaveLength(10)
    expect(offers(lab, b)).toBeLessThan(2)
  })
})
