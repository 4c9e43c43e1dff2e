import { delay, filter, map, merge, Subject, takeUntil, timer } from 'rxjs'
import type { DigestMessage } from '../../../src/core/protocol/message.js'
import { gossipRounds, heartbeatTicks } from '../../../src/runtime/timers.js'
import type { Incoming } from '../../../src/protocol/protocol.js'
import { delta, heard, rumorFrom, replyFrom, row } from '../../support/messages.js'
import { nodeA, play, type Sources } from '../../support/node.js'
import { inVirtualTime, type VirtualTime } from '../../support/virtual-time.js'

const pace = { heartbeatIntervalMs: 1000, roundIntervalMs: 1000, evaluationIntervalMs: 500, probeTimeoutMs: 250 }
const options = pace

const b = heard(rumorFrom('b', delta('b', 1)))
const bc = heard(rumorFrom('c', delta('b', 1), delta('c', 1)))

/** The times at which b is sent a digest. */
const asked = (time: VirtualTime, sources: Sources) => {
  const heartbeats = heartbeatTicks(1000, time.scheduler)
  return play(time, nodeA(options), { heartbeats, ...sources }).sends$.pipe(
    filter(({ to, message }) => to === 'b:9000' && message.type === 'digest'),
    map(() => 'b'),
  )
}

describe('an evaluation of the failure detector', () => {
  test('runs exactly when an ack becomes overdue', () =>
    inVirtualTime((time) => {
      const received = time.hot('n                ', { n: b })
      const rounds = time.hot('  599ms r          ')
      const expected = '         599ms b 249ms b'
      time.expectObservable(asked(time, { received, rounds }), '1s !').toBe(expected)
    }))

  test('is not scheduled in a healthy cluster', () =>
    inVirtualTime((time) => {
      const node = nodeA(options)
      const woken = jest.fn()
      const { step } = node
      node.step = (input, now) => {
        if (input.kind === 'evaluation' && time.scheduler.now() > 2000) woken(time.scheduler.now())
        return step.call(node, input, now)
      }
      const answers = new Subject<Incoming>()
      const received = merge(time.hot('n', { n: bc }), answers)
      const rounds = gossipRounds({ roundIntervalMs: 1000, roundJitterMs: 0 }, () => 0, time.scheduler)
      const { sends$, events$ } = play(time, node, {
        heartbeats: heartbeatTicks(1000, time.scheduler),
        rounds,
        received,
      })
      // each digest gets a reply after 5 ms, with current heartbeats of b and c
      const answers$ = sends$.pipe(
        filter(({ message }) => message.type === 'digest'),
        delay(5, time.scheduler),
        map(({ to, message }) => {
          const beat = Math.ceil(time.scheduler.now() / 1000) + 1
          const { exchange } = message as DigestMessage
          return heard(replyFrom(to.charAt(0), { exchange, rows: [row('b', beat), row('c', beat)] }))
        }),
      )
      time.scheduler.schedule(() => answers$.pipe(takeUntil(timer(20_000, time.scheduler))).subscribe(answers))
      time.expectObservable(events$, '20s !').toBe('(jk)', { j: 'joined b', k: 'joined c' })
      time.flush()
      expect(woken.mock.calls).toEqual([])
    }))
})
