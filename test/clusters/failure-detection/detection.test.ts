import { filter, map } from 'rxjs'
import { heartbeatTicks } from '../../../src/runtime/timers.js'
import { at, delta, digestFrom, epochMs, firstRun, heard, rumorFrom, row, runOf } from '../../support/messages.js'
import { NodeTime } from '../../../src/testing/node-time.js'
import { SimulatedCore } from '../../../src/testing/simulated-core.js'
import { nodeA, play, type Sources } from '../../support/node.js'
import { inVirtualTime, type VirtualTime } from '../../support/virtual-time.js'

const beat = (heartbeat: number) => heard(digestFrom('b', { complete: false, rows: [row('b', heartbeat)] }))

// n: b is introduced; 2, 3: its heartbeat is heard
const beats = { n: heard(rumorFrom('b', delta('b', 1))), 2: beat(2), 3: beat(3) }
const events = { j: 'joined b', f: 'failed b', r: 'recovered b', s: 'restarted b' }

const evidence = { unanswered: 5, refused: 0, witnesses: 0, accusers: 1, unansweredBy: ['a'], unreachableFrom: [] }
const failure = { kind: 'failed', peer: 'b', address: at('b'), generation: firstRun }

// Evaluations each quarter of a second, which is also how long an ack is awaited.
const pace = { heartbeatIntervalMs: 1000, roundIntervalMs: 1000, evaluationIntervalMs: 250, probeTimeoutMs: 250 }
const refused = { kind: 'unreachable', address: 'b:9000', detail: 'refused' } as const

/** The probes that `a` sends to `b`, its only peer. */
const probes = ({ sends$ }: ReturnType<typeof play>) =>
  sends$.pipe(
    filter(({ to, message }) => to === 'b:9000' && message.type === 'digest'),
    map(() => 'p'),
  )

describe('an unresponsive peer', () => {
  test('is probed each quarter of a second, suspected after some failed probes, and declared failed three seconds later', () =>
    inVirtualTime((time) => {
      const heartbeats = heartbeatTicks(1000, time.scheduler)
      const sources = { heartbeats, received: time.hot('n', beats), rounds: time.hot('--r') }
      const played = play(time, nodeA({ ...pace, probePhi: 1.4, suspectPhi: 1.5 }), sources)
      time.expectObservable(probes(played), '1100ms !').toBe('--p 249ms p 249ms p 249ms p 249ms p')
      const failed$ = played.membership$.pipe(filter(({ kind }) => kind === 'failed'))
      time.expectObservable(failed$, '6s !').toBe('5002ms f', {
        f: { ...failure, at: epochMs + 5002, phi: expect.any(Number) as unknown, silentForMs: 5002, evidence },
      })
    }))

  test('is declared failed after 0.6 s if its machine refuses connections', () =>
    inVirtualTime((time) => {
      const sources = {
        received: time.hot('n', beats),
        problems: time.hot('--r', { r: refused }),
        rounds: time.hot('-r'),
      }
      time.expectObservable(play(time, nodeA(pace), sources).events$, '5s !').toBe('j 601ms f', events)
    }))
})

describe('a failed peer', () => {
  // one refusal at 2 ms: failed at 602 ms, and heartbeats up to 7 may be older than that
  test.each([
    { heartbeat: 4, expected: 'j 601ms f' },
    { heartbeat: 9, expected: 'j 601ms f 399ms r' },
  ])('recovers only by a heartbeat from after the failure: $heartbeat', ({ heartbeat, expected }) =>
    inVirtualTime((time) => {
      const received = time.hot('n 1001ms b', { ...beats, b: beat(heartbeat) })
      const sources = { received, problems: time.hot('--r', { r: refused }), rounds: time.hot('-r') }
      time.expectObservable(play(time, nodeA(pace), sources).events$, '3s !').toBe(expected, events)
    }),
  )

  test('has restarted when a later generation of it is introduced', () =>
    inVirtualTime((time) => {
      const later = heard(rumorFrom('b', delta('b', 1, [], { generation: runOf(2000) })))
      const received = time.hot('n 1001ms l', { ...beats, l: later })
      const sources = { received, problems: time.hot('--r', { r: refused }), rounds: time.hot('-r') }
      time.expectObservable(play(time, nodeA(pace), sources).events$, '3s !').toBe('j 601ms f 399ms s', events)
    }))
})

describe('a pause of this node', () => {
  const paused = { ...pace, evaluationIntervalMs: 1000 }
  const until = '       21s !'

  /** A process that is paused from just after 2 s until 12 s. */
  const pausing = ({ scheduler }: VirtualTime): NodeTime => {
    const process = new NodeTime(scheduler)
    scheduler.schedule(() => process.pause(), 2001)
    scheduler.schedule(() => process.resume(), 12_000)
    return process
  }
  const playIn = (process: NodeTime, received: Sources['received']) =>
    play({ scheduler: process }, nodeA(paused), { heartbeats: heartbeatTicks(1000, process), received: received! })

  test('causes a diagnostic and no failure', () =>
    inVirtualTime((time) => {
      const received = time.hot('n 999ms 2 999ms 3               ', beats)
      const expected = '         j 999ms - 999ms - 9999ms -      '
      const reported = '         - 999ms - 999ms - 9999ms p      '
      const { events$, diagnostics$ } = playIn(pausing(time), received)
      const message =
        'this node was paused for 9000 ms: no peer is blamed for that time; if it happens often, look for what blocks the event loop'
      time.expectObservable(events$, '13s !').toBe(expected, events)
      time.expectObservable(diagnostics$, until).toBe(reported, { p: { kind: 'own-pause', message } })
    }))

  test('includes the delay of timers under overload', () =>
    inVirtualTime((time) => {
      const core = new SimulatedCore(time.scheduler)
      time.scheduler.schedule(() => {
        core.costMs = 9999
        core.run(() => (core.costMs = 0))
      }, 2001)
      // its timers are delayed until 12 s
      const received = time.hot(`n 999ms 2 999ms 3 ${' 399ms 3'.repeat(24)}     `, beats)
      const expected = `         j 999ms - 999ms -`
      const reported = '         - 999ms - 999ms - 9999ms p'
      const { events$, diagnostics$ } = playIn(new NodeTime(time.scheduler, 0, core), received)
      const message =
        'this process is overloaded and its timers are late by 9000 ms: no peer is blamed for that time; if it happens often, give it more CPU'
      time.expectObservable(events$, '13s !').toBe(expected, events)
      time.expectObservable(diagnostics$, until).toBe(reported, { p: { kind: 'own-pause', message } })
    }))
})
