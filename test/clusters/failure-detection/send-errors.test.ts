import { delay, filter, map, Subject, take } from 'rxjs'
import type { Input } from '../../../src/core/step.js'
import { gossipRounds, heartbeatTicks } from '../../../src/runtime/timers.js'
import { delta, heard, rumorFrom } from '../../support/messages.js'
import { nodeA, play } from '../../support/node.js'
import { inVirtualTime, type VirtualTime } from '../../support/virtual-time.js'

const detection = { phiDistribution: 'exponential', suspectPhi: 2, probePhi: 1, phiMinDeviationMs: 1 } as const
const options = { ...detection, roundIntervalMs: 1000, evaluationIntervalMs: 500, probeTimeoutMs: 250 }

/** The evidence against a silent peer if every send has this result. */
const evidence = (time: VirtualTime, fate: 'lost' | 'unsent') => {
  const problems = new Subject<Extract<Input, { kind: 'unsent' }>>()
  const played = play(time, nodeA(options), {
    rounds: gossipRounds({ roundIntervalMs: 1000, roundJitterMs: 0 }, () => 0, time.scheduler).pipe(take(30)),
    heartbeats: heartbeatTicks(1000, time.scheduler).pipe(take(30)),
    received: time.hot('n', { n: heard(rumorFrom('b', delta('b', 1))) }),
    problems,
  })
  const sent$ = played.sends$.pipe(delay(1, time.scheduler))
  if (fate === 'unsent') {
    const unsent = { kind: 'unsent', address: 'b:9000', detail: 'EMFILE' } as const
    time.scheduler.schedule(() => sent$.subscribe(() => problems.next(unsent)))
  }
  const reported$ = played.diagnostics$.pipe(map(({ message }) => message))
  const unanswered$ = played.membership$.pipe(
    filter(({ kind }) => kind === 'failed'),
    map((event) => ('evidence' in event ? event.evidence.unanswered : undefined)),
  )
  return { reported$, unanswered$ }
}

describe('a message that this node could not send', () => {
  test('is reported and does not count as a failed probe', () =>
    inVirtualTime((time) => {
      const { reported$, unanswered$ } = evidence(time, 'unsent')
      time.expectObservable(unanswered$).toBe('')
      time.expectObservable(reported$.pipe(take(1))).toBe('-(r|)', {
        r: 'nothing could be sent to b:9000: EMFILE; raise the limit of the system or of the transport',
      })
    }))

  test('differs from a lost message, which counts as a failed probe', () =>
    inVirtualTime((time) => {
      time.expectObservable(evidence(time, 'lost').unanswered$).toBe('6750ms z', { z: 13 })
    }))
})
