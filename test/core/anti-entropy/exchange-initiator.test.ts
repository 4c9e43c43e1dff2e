import type { ReplyMessage } from '../../../src/core/state/messages/message.js'
import { DigestBuilder } from '../../../src/core/anti-entropy/digest-builder.js'
import { VersionsFingerprint } from '../../../src/core/anti-entropy/positional/versions-fingerprint.js'
import { ExchangeInitiator } from '../../../src/core/anti-entropy/exchange-initiator.js'
import { MessageBudget } from '../../../src/core/state/digests/message-budget.js'
import { Pulls } from '../../../src/core/replication/pulls.js'
import { addressOf } from '../support/make.js'
import { Parts } from '../support/context.js'
import { joiningOf } from '../support/membership.js'
import { generationAt } from '../support/settings.js'

/** A node that met b at 0, and starts a probe or a round with it at 5000 ms. */
const asking = ({ isProbe = true } = {}) => {
  const parts = new Parts()
  const { context, peers, own } = parts
  const b = parts.meet('b')
  const budget = new MessageBudget(context, own)
  const digests = new DigestBuilder(
    context,
    peers,
    budget,
    new VersionsFingerprint(context, peers),
    new Pulls(context, peers, budget, () => 0),
  )
  const { seeds, joining } = joiningOf(parts)
  const questions = new ExchangeInitiator(context, peers, digests, seeds, joining)
  parts.nowMs = 5000
  if (isProbe) questions.probe(b)
  else questions.start(b.address, digests.makeOf([]), 'b')
  /** Delivers the reply at `atMs`. */
  const answer = (atMs: number, { name = 'b', generation = generationAt(0) } = {}): void => {
    parts.nowMs = atMs
    const sender = { name, address: addressOf('b'), generation }
    const exchange = questions.pending.last
    const reply: ReplyMessage = { type: 'reply', cluster: 'test', sender, exchange, rows: [], deltas: [] }
    const settled = questions.settle(reply)
    if (settled !== undefined) questions.acknowledge(settled, sender)
  }
  return { parts, context, b, answer }
}

describe('the ack of a probe', () => {
  it('ends the silence even without a newer heartbeat', () => {
    const { b, answer } = asking()
    answer(5200)
    expect(b.lastArrivalMs).toBe(5200)
  })

  it('does not move the arrival time of a newer heartbeat', () => {
    const { parts, b, answer } = asking()
    parts.nowMs = 5100
    b.heartbeatArrived(5100)
    const meanMs = parts.peers.store.intervals.meanMs(b.slot)
    answer(6000)
    expect(b.lastArrivalMs).toBe(5100)
    b.heartbeatArrived(5100 + meanMs)
    expect(parts.peers.store.intervals.meanMs(b.slot)).toBe(meanMs)
  })

  it.each([
    ['another generation', { generation: generationAt(1) }],
    ['another node at the same address', { name: 'c' }],
  ])('does not end the silence if it comes from %s', (_, sender) => {
    const { b, answer } = asking()
    answer(5200, sender)
    expect(b.lastArrivalMs).toBe(0)
  })

  it('revives a peer that was declared failed meanwhile', () => {
    const { parts, b, answer } = asking()
    b.announced = true
    b.setStatus('failed', 5100, 5100)
    answer(5200)
    expect([b.status, b.lastArrivalMs]).toEqual(['alive', 5200])
    expect(parts.effects).toMatchObject([
      { kind: 'send' },
      { kind: 'membership', event: { kind: 'recovered', peer: 'b' } },
    ])
  })

  it('does not revive a peer that left', () => {
    const { b, answer } = asking()
    b.setStatus('left', 5100, 5100)
    answer(5200)
    expect([b.status, b.lastArrivalMs]).toEqual(['left', 0])
  })
})

test('the reply of a round ends a silence only through its heartbeats', () => {
  const { b, answer } = asking({ isProbe: false })
  answer(5200)
  expect(b.lastArrivalMs).toBe(0)
})

describe('the estimate of the loss rate', () => {
  const learntOf = (how: { isProbe?: boolean }, happens: (asked: ReturnType<typeof asking>) => void): boolean => {
    const asked = asking(how)
    happens(asked)
    const { lossRate } = asked.context
    const before = lossRate.estimate.rate
    asked.answer(5200)
    return lossRate.estimate.rate < before
  }

  it.each([
    ['counts the reply to the digest of a round', true, { isProbe: false }, () => undefined],
    ['ignores the ack of a probe', false, { isProbe: true }, () => undefined],
    [
      'ignores the reply of a peer that was declared failed meanwhile',
      false,
      { isProbe: false },
      ({ b }: ReturnType<typeof asking>) => b.setStatus('failed', 5100, 5100),
    ],
  ])('%s', (_, isLearnt, how, happens) => {
    expect(learntOf(how, happens)).toBe(isLearnt)
  })
})
