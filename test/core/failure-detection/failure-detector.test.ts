import { phiOf } from '../../../src/core/state/peers/phi-of-peer.js'
import type { IndirectProbe } from '../../../src/core/state/messages/message.js'
import type { Settings } from '../../../src/core/state/settings.js'
import type { Replica } from '../../../src/core/state/peers/replica.js'
import { Parts } from '../support/context.js'
import { channel, membershipOf, takeSent } from '../support/membership.js'

/** A node that knows the peer `p` and some others, on a network without loss. */
const among = (others: number, settings: Partial<Settings> = {}) => {
  const parts = new Parts({ rumorFanout: 3, rumorRepeats: 1, evaluationIntervalMs: 250, ...settings })
  const p = parts.meet('p', { heartbeat: 10 })
  p.announced = true
  for (let i = 0; i < others; i++) parts.meet(`n${i}`)
  for (let i = 0; i < 100; i++) parts.context.lossRate.answered()
  const members = membershipOf(parts)
  const { detector, exchange, indirectProbes, dissemination } = members
  /** Advances time while the other peers send heartbeats, and evaluates. Returns the receiver and kind of each message. */
  const after = (ms: number): string[] => {
    parts.nowMs += ms
    for (const late of exchange.initiator.pending.mark('isLate', 250, parts.nowMs)) detector.unanswered(late)
    detector.evaluate()
    dissemination.push()
    return takeSent(parts).flatMap(({ to, said }) => {
      if (said.type === 'digest') return [`probe ${to}`]
      if (said.type !== 'rumor') return []
      return [
        ...(said.probes ?? []).map(({ name }) => `ask ${to} to probe ${name}`),
        ...(said.suspicions ?? []).map(
          (s) => `suspect ${s.name} by ${[...s.unansweredBy, '|', ...s.unreachableFrom].join(' ')}`,
        ),
      ]
    })
  }
  const tell = (helper: string, result: IndirectProbe['result']): void => {
    const sender = parts.peers.get(helper) as Replica
    indirectProbes.receive({ name: 'p', generation: p.generation, result }, sender)
    detector.indirectResult()
  }
  const failures = () =>
    parts.effects.flatMap((effect) =>
      effect.kind === 'membership' && effect.event.kind === 'failed' ? [effect.event] : [],
    )
  return { parts, p, ...members, after, tell, failures }
}

const isRequest = (sent: string): boolean => sent.startsWith('ask')
const isSuspicion = (sent: string): boolean => sent.startsWith('suspect')

describe('a peer that does not answer', () => {
  it('is probed again, then by three others, and is suspected if none of them has an ack within a second', () => {
    const { p, detector, after } = among(9)
    detector.probe(p)
    expect(after(249)).toEqual(['probe p'])
    expect(after(1)).toEqual(['probe p'])
    const second = after(250)
    expect(second.filter(isRequest)).toHaveLength(3)
    for (let i = 0; i < 3; i++) expect(after(250).filter(isSuspicion)).toEqual([])
    after(250)
    expect(after(20)).toEqual(Array(3).fill('suspect p by me |'))
  })

  it('is suspected also if a heartbeat from before its failure arrives while the others probe it', () => {
    const { parts, p, detector, after } = among(9, { suspectPhi: 5 })
    after(6000)
    detector.probe(p)
    after(250)
    expect(after(250).filter(isRequest)).toHaveLength(3)
    p.heartbeat += 1
    p.heartbeatArrived(parts.nowMs)
    expect(phiOf(parts.context, p)).toBeLessThan(5)
    for (let i = 0; i < 4; i++) after(250)
    expect(after(20).filter(isSuspicion)).toHaveLength(3)
  })

  it('is reported again at each evaluation, because this node may have missed the refutation', () => {
    const { p, suspicions, after } = among(9)
    suspicions.report(p)
    const inOneSecond = Array.from({ length: 100 }, () => after(10)).flat()
    expect(inOneSecond.filter(isSuspicion)).toHaveLength(4 * 3)
  })

  it('is not suspected if an indirect probe gets an ack', () => {
    const { p, detector, exchange, after, tell } = among(3)
    detector.probe(p)
    for (let i = 0; i < 3; i++) after(250)
    exchange.initiator.pending.settleAllTo('p:1')
    tell('n1', 'ack')
    expect([p.failedProbes, after(250), after(5000)]).toEqual([undefined, [], []])
  })

  it('is not judged by its failed probes for a while after others reached it, unless its heartbeats stop as well', () => {
    const { parts, p, detector, backoff } = among(3)
    backoff.begin('p', 0)
    detector.unreachable('p')
    expect(p.failedProbes).toBeUndefined()
    parts.nowMs = 7900
    detector.unreachable('p')
    expect(p.failedProbes?.unreachable).toBe(1)
  })
})

describe('a peer to which no connection can be made', () => {
  it('is probed by others at once, and suspected as soon as they cannot connect either', () => {
    const { detector, after, tell } = among(3)
    detector.unreachable('p')
    expect(detector.nextMs).toBe(-Infinity)
    expect(after(0).filter(isRequest)).toHaveLength(3)
    for (const helper of ['n0', 'n1', 'n2']) tell(helper, 'unreachable')
    expect(detector.nextMs).toBe(-Infinity)
    after(2)
    expect(after(20)[0]).toBe('suspect p by | me n0 n1')
  })

  it('is declared failed 0.6 s after the suspicion, with evidence in the event', () => {
    const { parts, detector, after, tell, failures } = among(3)
    detector.unreachable('p')
    after(0)
    for (const helper of ['n0', 'n1', 'n2']) tell(helper, 'unreachable')
    after(2)
    const expiresMs = parts.nowMs + 600
    const evaluated: number[] = []
    while (failures().length === 0 && parts.nowMs < 5000) {
      evaluated.push(detector.nextMs)
      parts.effects.length = 0
      parts.nowMs = detector.nextMs
      detector.evaluate()
    }
    expect(evaluated.at(-1)).toBe(expiresMs)
    expect(failures()).toMatchObject([{ peer: 'p', evidence: { refused: 1, accusers: 3 } }])
  })

  it.each([
    [4999, 3000],
    [5000, 600],
  ])('and that is suspected %i ms after a refutation by another peer has %i ms to refute', (sinceMs, timeoutMs) => {
    const { parts, p, suspicions, after } = among(3)
    suspicions.refuted(parts.peers.get('n0')!)
    after(sinceMs)
    suspicions.report(p, ['n1', 'n2'])
    after(timeoutMs - 1)
    expect(p.status).toBe('alive')
    after(1)
    expect(p.status).toBe('failed')
  })

  it('is declared failed after 0.6 s if no other node exists to confirm it', () => {
    const { parts, p, detector, after } = among(0)
    detector.unreachable('p')
    after(0)
    expect(p.suspicion?.unreachableFrom).toEqual(['me'])
    after(599)
    expect(p.status).toBe('alive')
    after(1)
    expect([p.status, parts.peers.live.size]).toEqual(['failed', 0])
  })
})

describe('a connection that a peer closed', () => {
  it('is dialled again after 40 ms, as its process may have crashed', () => {
    const { detector, after } = among(3)
    detector.disconnected('p:1')
    expect(detector.nextMs).toBe(40)
    expect([after(39), after(1)]).toEqual([[], ['probe p']])
    expect(detector.nextMs).toBe(Infinity)
  })

  it('is not dialled again if the peer has said goodbye by then', () => {
    const { parts, p, detector, after } = among(3)
    detector.disconnected('p:1')
    p.setStatus('left', parts.nowMs, parts.nowMs)
    expect(after(40)).toEqual([])
  })
})

describe('a suspicion that other nodes report', () => {
  const suspected = (unansweredBy: readonly string[], unreachableFrom: readonly string[] = []) => {
    const all = among(5)
    all.parts.nowMs += 1000
    all.suspicions.receive(
      { name: 'p', generation: all.p.generation, heartbeat: 50, unansweredBy, unreachableFrom },
      channel,
    )
    const failsAfter = ({ isHeard = false } = {}): number => {
      let ms = 0
      for (; all.p.status === 'alive' && ms < 10_000; ms += 100) {
        // p answers nobody, and this node never probes it
        all.parts.nowMs += 100
        if (isHeard && ms % 1000 === 0) all.p.heartbeatArrived(all.parts.nowMs)
        all.detector.evaluate()
        takeSent(all.parts)
        all.exchange.initiator.pending.settleAllTo('p:1')
      }
      return ms
    }
    return { ...all, failsAfter }
  }

  it.each([
    [['n0'], [], 6000],
    [['n0', 'n1'], [], 4200],
    [['n0', 'n1', 'n2'], [], 3000],
    [['n0'], ['n1'], 4200],
    [[], ['n0', 'n1'], 600],
  ])(
    'expires sooner with more reporters: unanswered by %j and unreachable from %j takes %d ms',
    (unansweredBy, unreachableFrom, ms) => {
      expect(suspected(unansweredBy, unreachableFrom).failsAfter()).toBe(ms)
    },
  )

  it('needs a second reporter to fail a peer whose heartbeats still arrive', () => {
    const failsAfter = (...reporters: readonly string[]) => suspected(reporters).failsAfter({ isHeard: true })
    expect([failsAfter('n0'), failsAfter('n0', 'n1')]).toEqual([10_000, 4200])
  })

  it('expires 0.6 s after the second node could not connect, however old it is by then', () => {
    const { parts, p, suspicions, failsAfter } = suspected(['n0'])
    parts.nowMs += 1000
    const unreachable = { heartbeat: 50, unansweredBy: [], unreachableFrom: ['n1', 'n2'] }
    suspicions.receive({ name: 'p', generation: p.generation, ...unreachable }, channel)
    expect(failsAfter()).toBe(600)
  })

  it('is confirmed by this node if its own probe fails', () => {
    const { p, detector, after } = suspected(['n0'])
    detector.probe(p)
    after(250)
    expect(p.suspicion?.unansweredBy).toEqual(['n0', 'me'])
  })

  it('is over once the peer refutes it', () => {
    const { p, merger, failsAfter } = suspected(['n0', 'n1', 'n2'])
    merger.mergeHeartbeat(p.slot, 50)
    expect(p.suspicion).toBeDefined()
    merger.mergeHeartbeat(p.slot, 51)
    expect([p.suspicion, failsAfter()]).toEqual([undefined, 10_000])
  })
})

describe('a peer that another node has declared failed', () => {
  it('is probed only once if it answers', () => {
    const { p, exchange, after } = among(3)
    p.addFailedProbes(10).reportedFailedBy.add('n0')
    expect(after(250)).toEqual(['probe p'])
    exchange.initiator.pending.settleAllTo('p:1')
    p.acknowledged(250)
    expect(after(250)).toEqual([])
  })
})
