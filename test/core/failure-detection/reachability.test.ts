import { Reachability } from '../../../src/core/failure-detection/reachability.js'
import type { DigestMessage, RefusalMessage } from '../../../src/core/state/messages/message.js'
import { Parts } from '../support/context.js'
import { addressOf } from '../support/make.js'
import { channel, joiningOf, membershipOf, takeSent } from '../support/membership.js'
import { generationAt } from '../support/settings.js'

const seed = addressOf('s')

/** A node that knows p, and has just begun an exchange with it and with a seed. */
const asking = () => {
  const parts = new Parts()
  const p = parts.meet('p')
  const { exchange, detector } = membershipOf(parts)
  const { seeds, joining } = joiningOf(parts, [seed])
  const reachability = new Reachability(parts.context, exchange, detector, seeds, joining)
  const ofP = exchange.initiator.start(p.address, exchange.digest(), 'p')
  const ofSeed = exchange.initiator.start(seed, exchange.digest())
  takeSent(parts)
  const { timeoutMs } = parts.context.roundTrips
  const at = (ms: number): void => {
    parts.nowMs = ms
    reachability.noticeLate()
    reachability.giveUp()
  }
  const reported = (): string[] => parts.diagnostics.map(({ kind }) => kind)
  return { parts, p, exchange, reachability, ofP, ofSeed, at, timeoutMs, reported }
}

describe('a refusal from a node of another cluster', () => {
  const refusal = (exchange: number | undefined): RefusalMessage => ({
    type: 'refusal',
    cluster: 'other',
    sender: { name: 'x', address: addressOf('x'), generation: generationAt(0) },
    ...{ exchange, reason: 'cluster', expected: 'other', received: 'test' },
  })

  it('counts as one unanswered probe of the peer that was expected at the address', () => {
    const { p, reachability, ofP, at, timeoutMs } = asking()
    reachability.handleRefusal(refusal(ofP), channel)
    expect(p.failedProbes?.unanswered).toBe(1)
    at(timeoutMs)
    reachability.handleRefusal(refusal(ofP), channel)
    expect(p.failedProbes?.unanswered).toBe(1)
  })

  it('does not count again if the reply was already overdue', () => {
    const { p, reachability, ofP, at, timeoutMs } = asking()
    at(timeoutMs)
    expect(p.failedProbes?.unanswered).toBe(1)
    reachability.handleRefusal(refusal(ofP), channel)
    expect(p.failedProbes?.unanswered).toBe(1)
  })

  it('prevents the report that the seed is unreachable', () => {
    const { reachability, ofSeed, at, reported } = asking()
    reachability.handleRefusal(refusal(ofSeed), channel)
    at(60_000)
    expect(reported()).toEqual([])
  })

  it.each([undefined, 77])('is ignored if it matches no pending exchange: %p', (exchange) => {
    const { p, reachability } = asking()
    reachability.handleRefusal(refusal(exchange), channel)
    expect(p.failedProbes).toBeUndefined()
  })
})

describe('an unreachable address', () => {
  it('counts as one failed attempt to connect, however many exchanges wait for it', () => {
    const { p, exchange, reachability } = asking()
    exchange.initiator.probe(p)
    reachability.failed('p:1', 'refused')
    expect(p.failedProbes).toMatchObject({ unanswered: 0, unreachable: 1 })
    reachability.failed('p:1', 'refused') // no exchange waits any more
    expect(p.failedProbes?.unreachable).toBe(1)
  })

  it('counts as a failed attempt to connect even if the reply was already overdue', () => {
    const { p, reachability, at, timeoutMs } = asking()
    at(timeoutMs)
    reachability.failed('p:1', 'timed out')
    expect(p.failedProbes).toMatchObject({ unanswered: 1, unreachable: 1 })
  })

  it('is reported without a failed probe if this node could not send', () => {
    const { p, reachability, at, reported } = asking()
    reachability.unsent('p:1', 'EMFILE')
    at(60_000)
    expect([p.failedProbes, reported()]).toEqual([undefined, ['transport']])
  })
})

describe('a digest that seems to come from this node', () => {
  const digest = (parts: Parts, said: Partial<DigestMessage>): DigestMessage => {
    const { name, address, generation } = parts.own
    const rest = { exchange: 2, to: 's:1', complete: true, rows: [] }
    return { type: 'digest', cluster: 'test', sender: { name, address, generation }, ...rest, ...said }
  }
  const outcome = (said: (parts: Parts) => Partial<DigestMessage>) => {
    const { parts, reachability, reported } = asking()
    const isEcho = reachability.handleEcho(digest(parts, said(parts)))
    return [isEcho, reported().join()]
  }

  it('is reported as `self-as-seed` if this node sent it to a seed', () => {
    expect(outcome(() => ({}))).toEqual([true, 'self-as-seed'])
  })

  it.each<[string, (parts: Parts) => Partial<DigestMessage>]>([
    ['name', ({ own }) => ({ sender: { name: 'x', address: own.address, generation: own.generation } })],
    ['generation', ({ own }) => ({ sender: { name: own.name, address: own.address, generation: own.generation + 1 } })],
    ['address', ({ own }) => ({ sender: { name: own.name, address: addressOf('x'), generation: own.generation } })],
  ])('is not an echo if it has another %s', (_, said) => {
    expect(outcome(said)).toEqual([false, ''])
  })

  it('is ignored if it matches no pending exchange', () => {
    expect(outcome(() => ({ exchange: 77 }))).toEqual([true, ''])
    expect(outcome(() => ({ to: 'elsewhere:1' }))).toEqual([true, ''])
  })
})
