import { SuspicionBackoff } from '../../../src/core/detection/suspicions.js'
import type { RumorMessage, SuspicionReport } from '../../../src/core/state/messages/message.js'
import { Parts } from '../support/context.js'
import { channel, membershipOf, takeRumor } from '../support/membership.js'
import { generationAt } from '../support/settings.js'

const generation = generationAt(0)
const ofP = (parts: Partial<SuspicionReport> = {}): SuspicionReport => ({
  ...{ name: 'p', generation, heartbeat: 50, unansweredBy: ['q'], unreachableFrom: [] },
  ...parts,
})

/** A node that knows p and three others. */
const node = () => {
  const parts = new Parts({ rumorFanout: 3, rumorRepeats: 1 })
  const [p] = ['p', 'q', 'r', 's'].map((name) => parts.meet(name, { heartbeat: 10 })) as [ReturnType<Parts['meet']>]
  const { dissemination, suspicions, merger } = membershipOf(parts)
  /** The suspicions in the next push. */
  const pushed = (): readonly SuspicionReport[] => {
    parts.nowMs = Math.max(parts.nowMs, Math.min(dissemination.nextPushMs, parts.nowMs + 1000))
    dissemination.push()
    return takeRumor(parts)[0]?.said.suspicions ?? []
  }
  /** The messages of the `reply` effects. */
  const replies = (): RumorMessage[] =>
    parts.effects.splice(0).flatMap((effect) => (effect.kind === 'reply' ? [effect.message as RumorMessage] : []))
  return { parts, p, dissemination, suspicions, merger, pushed, replies }
}

describe('a suspicion of a peer', () => {
  it('is passed on only if it contains something new', () => {
    const { suspicions, pushed } = node()
    suspicions.receive(ofP(), channel)
    expect(pushed()).toEqual([ofP()])
    suspicions.receive(ofP(), channel)
    expect(pushed()).toEqual([])
    suspicions.receive(ofP({ unansweredBy: ['r'], unreachableFrom: ['s'] }), channel)
    expect(pushed()).toEqual([ofP({ unansweredBy: ['q', 'r'], unreachableFrom: ['s'] })])
  })

  it.each([
    ['whose known heartbeat already refutes it', { heartbeat: 9 }],
    ['with an implausible heartbeat', { heartbeat: 100_000 }],
    ['of another generation', { generation: generation + 1 }],
    ['that this node does not know', { name: 'x' }],
  ])('%s is ignored', (_, parts) => {
    const { p, suspicions, pushed } = node()
    suspicions.receive(ofP(parts), channel)
    expect([p.suspicion, pushed()]).toEqual([undefined, []])
  })

  it('names a heartbeat that the peer cannot have reached', () => {
    const { parts, p, suspicions } = node()
    parts.nowMs = 5000
    suspicions.report(p)
    // 5 s of silence, and three intervals of 2 s under way
    expect(p.suspicion?.heartbeat).toBe(10 + 5 + 6)
  })

  it('is sent to the suspect over its own connection, at once and with each of its digests', () => {
    const { p, suspicions, replies } = node()
    suspicions.heard(p, channel)
    expect(replies()).toEqual([])
    suspicions.receive(ofP(), channel)
    expect(replies()).toMatchObject([{ suspicions: [ofP()] }])
    suspicions.heard(p, channel)
    expect(replies()).toHaveLength(1)
  })
})

describe('a refutation', () => {
  it('is pushed by a node that hears of a suspicion of itself, with a higher heartbeat', () => {
    const { parts, suspicions, dissemination } = node()
    const { own } = parts
    suspicions.receive(ofP({ name: 'me', heartbeat: own.heartbeat + 20 }), channel)
    const refuted = own.heartbeat
    expect(refuted).toBe(22)
    parts.nowMs = dissemination.nextPushMs
    dissemination.push()
    expect(takeRumor(parts)[0]?.said.deltas).toMatchObject([{ name: 'me', heartbeat: refuted }])
  })

  it.each([
    ['this node', { name: 'me', heartbeat: 20 }, { name: 'me', heartbeat: 21 }],
    ['a peer', { heartbeat: 9 }, { name: 'p', heartbeat: 10 }],
  ])('is the reply to a refuted suspicion of %s', (_, report, refutation) => {
    const { suspicions, replies } = node()
    suspicions.receive(ofP(report), channel)
    expect(replies()).toMatchObject([{ deltas: [refutation] }])
  })

  it('is not repeated for the same suspicion while it is being pushed', () => {
    const { parts, suspicions } = node()
    const report = ofP({ name: 'me', heartbeat: 20 })
    for (const _ of [1, 2, 3]) suspicions.receive(report, channel)
    expect(parts.effects.filter(({ kind }) => kind === 'heartbeat')).toHaveLength(1)
  })

  it.each([Number.MAX_SAFE_INTEGER, 70_000])(
    'is not sent if the suspicion has the implausible heartbeat %d',
    (heartbeat) => {
      const { parts, suspicions } = node()
      suspicions.receive(ofP({ name: 'me', heartbeat }), channel)
      expect(parts.own.heartbeat).toBe(1)
    },
  )
})

/** The length in rounds of a backoff that begins at the given time. */
const roundsOf = (backoff: SuspicionBackoff, fromMs: number): number => {
  backoff.begin('p', fromMs)
  let rounds = 0
  while (backoff.isActive('p', fromMs + rounds * 1000)) rounds += 1
  return rounds
}

test('the suspicion backoff doubles with each refuted suspicion, up to 64 rounds', () => {
  const backoff = new SuspicionBackoff(1000)
  const lengths: number[] = []
  for (let nowMs = 0; lengths.length < 5; nowMs += 1000 * lengths.at(-1)!) lengths.push(roundsOf(backoff, nowMs))
  expect(lengths).toEqual([8, 16, 32, 64, 64])
})

test('the suspicion backoff resets when the peer answers this node', () => {
  const backoff = new SuspicionBackoff(1000)
  roundsOf(backoff, 0)
  backoff.begin('p', 8000)
  backoff.end('p')
  expect(backoff.isActive('p', 8000)).toBe(false)
  expect(roundsOf(backoff, 9000)).toBe(8)
})

test('each peer has its own suspicion backoff', () => {
  const backoff = new SuspicionBackoff(1000)
  backoff.begin('p', 0)
  expect([backoff.isActive('p', 1), backoff.isActive('q', 1)]).toEqual([true, false])
})
