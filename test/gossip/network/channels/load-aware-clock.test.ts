import { LoadAwareClock } from '../../../../src/gossip/network/channels/load-aware-clock.js'
import { inVirtualTime } from '../../../support/virtual-time.js'

test.each([
  { when: 'on time while round trips take up to 250 ms', roundTripMs: () => 250, after: '2s' },
  { when: 'proportionally later when round trips are longer', roundTripMs: () => 625, after: '5s' },
  { when: 'after at most six times its delay', roundTripMs: () => 60_000, after: '12s' },
  {
    when: 'later if round trips slow down while it waits',
    roundTripMs: (ms: number) => (ms < 1000 ? 1 : 500),
    after: '4s',
  },
  { when: 'soon after round trips speed up again', roundTripMs: (ms: number) => (ms < 3000 ? 1500 : 1), after: '4s' },
  { when: 'later by as long as the process was paused', roundTripMs: () => 1, lostMs: 7000, after: '9s' },
])('a 2 s LoadAwareClock timer fires $when', ({ roundTripMs, lostMs = 0, after }) =>
  inVirtualTime(({ scheduler, expectObservable }) => {
    const awakeMs = (): number => Math.max(0, scheduler.now() - lostMs)
    const clock = new LoadAwareClock({ awakeMs, roundTripMs: () => roundTripMs(scheduler.now()) }, scheduler)
    expectObservable(clock.timer$(2000)).toBe(`${after} (t|)`, { t: 0 })
  }),
)
