import type { IndirectProbe } from '../../../src/core/state/messages/message.js'
import type { Replica } from '../../../src/core/state/peers/replica.js'
import { Parts } from '../support/context.js'
import { membershipOf, takeRumor, takeSent } from '../support/membership.js'

/** A node that knows p and twenty others. The given number of every ten exchanges fails. */
const node = (failing = 0) => {
  const parts = new Parts({ rumorFanout: 3 })
  const p = parts.meet('p')
  for (let i = 0; i < 20; i++) parts.meet(`n${i}`)
  const { lossRate } = parts.context
  for (let i = 0; i < 200; i++) i % 10 < failing ? lossRate.unanswered() : lossRate.answered()
  const { indirectProbes } = membershipOf(parts)
  const probe = (result: IndirectProbe['result']): IndirectProbe => ({ name: 'p', generation: p.generation, result })
  const sender = (name: string) => parts.peers.get(name) as Replica
  return { parts, p, indirectProbes, probe, sender }
}

const results = (parts: Parts) =>
  takeRumor(parts).flatMap(({ to, said }) => (said.probes ?? []).map(({ result }) => [to, result]))

describe('a node that cannot reach a peer', () => {
  it.each([
    [0, 3],
    [3, 10],
    [8, 12],
  ])('asks more helpers at higher loss: %d failures in ten, %d helpers', (failing, helpers) => {
    const { parts, p, indirectProbes } = node(failing)
    indirectProbes.start(p, p.addFailedProbes(0))
    const asked = results(parts)
    expect(asked).toHaveLength(helpers)
    expect(asked.every(([to, result]) => to !== 'p' && result === undefined)).toBe(true)
  })

  it('stops waiting for its helpers when none of them can connect either', () => {
    const { parts, p, indirectProbes, probe, sender } = node()
    const failed = p.addFailedProbes(0)
    indirectProbes.start(p, failed)
    failed.unreachable = 1
    const indirect = failed.indirect!
    parts.nowMs = 999
    expect(indirectProbes.areOver(failed)).toBe(false)
    for (const helper of indirect.helpers) indirectProbes.receive(probe('unreachable'), sender(helper))
    expect(indirectProbes.areOver(failed)).toBe(true)
  })

  it('ignores a result from a node that it did not ask', () => {
    const { parts, p, indirectProbes, probe, sender } = node()
    const failed = p.addFailedProbes(0)
    indirectProbes.start(p, failed)
    const stranger = [...parts.peers.live].find(({ name }) => name !== 'p' && !failed.indirect!.helpers.has(name))!
    indirectProbes.receive(probe('ack'), sender(stranger.name))
    expect(p.failedProbes).toBe(failed)
  })
})

describe('a node that is asked to probe a peer', () => {
  it.each(['ack', 'unreachable'] as const)(
    'sends one probe for all requesters, and reports the result: %s',
    (result) => {
      const { parts, p, indirectProbes, probe, sender } = node()
      indirectProbes.receive(probe(undefined), sender('n1'))
      indirectProbes.receive(probe(undefined), sender('n2'))
      expect(takeSent(parts).map(({ to, said }) => [to, said.type])).toEqual([['p', 'digest']])
      indirectProbes.conclude(p, result)
      expect(results(parts)).toEqual([
        ['n1', result],
        ['n2', result],
      ])
      indirectProbes.conclude(p, result)
      expect(results(parts)).toEqual([])
    },
  )

  it('probes again for a node that asks just after the result was sent', () => {
    const { parts, p, indirectProbes, probe, sender } = node()
    indirectProbes.receive(probe(undefined), sender('n1'))
    indirectProbes.conclude(p, 'unreachable')
    takeSent(parts)
    indirectProbes.receive(probe(undefined), sender('n2'))
    expect(takeSent(parts)).toMatchObject([{ to: 'p' }])
  })

  it('counts as a helper for that peer for a limited time', () => {
    const { parts, indirectProbes, probe, sender } = node()
    expect(indirectProbes.isHelping('p')).toBe(false)
    indirectProbes.receive(probe(undefined), sender('n1'))
    expect(indirectProbes.isHelping('p')).toBe(true)
    parts.nowMs = 2000
    expect(indirectProbes.isHelping('p')).toBe(false)
  })
})
