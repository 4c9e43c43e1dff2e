import { map, NEVER, type Observable, of, take } from 'rxjs'
import type { Exchange, Outcome } from '../../../../src/gossip/core/rounds/exchange.js'
import { gossipRounds, roundTimes } from '../../../../src/gossip/core/rounds/gossip-rounds.js'
import { chances, inVirtualTime } from '../../../support/virtual-time.js'
import { addressOf } from '../support/make.js'
import { meet, stateWith } from '../support/state.js'

const everyFiveMs = { roundIntervalMs: 5, roundJitterMs: 0 }
const quiet = { prompts$: NEVER, initiators$: NEVER }
const subscribed = '^--------------------!'

const exchangeWith =
  (kinds$: Observable<string>): Exchange =>
  (request) =>
    kinds$.pipe(map((kind) => ({ kind, request }) as Outcome))

/** An exchange that completes immediately, so its outcome marks the time at which it started. */
const atOnce = exchangeWith(of('replied'))
const hosts = map(({ request }: Outcome) => request.to.host)

test('the first round starts within the jitter, and later rounds follow at the interval plus or minus the jitter', () =>
  inVirtualTime(({ scheduler, expectObservable }) => {
    const rounds = '--r--r------r----r---'
    const random = chances(0.999, 0, 0.999, 0.5)
    const state = { ...stateWith(scheduler, { ...everyFiveMs, roundJitterMs: 2 }), random }
    expectObservable(roundTimes(state, scheduler).pipe(map(() => 'r')), subscribed).toBe(rounds)
  }))

test('an emission from prompts$ starts an extra round immediately, without shifting the regular rounds', () =>
  inVirtualTime(({ hot, scheduler, expectObservable }) => {
    const prompts = ' --p---------pp-------'
    const contacts = 'a-a--a----a-aa-a----a'
    const state = stateWith(scheduler, everyFiveMs)
    meet(state, 'a')
    const rounds$ = gossipRounds({ ...quiet, prompts$: hot(prompts) }, atOnce, state, scheduler)
    expectObservable(rounds$.pipe(hosts), subscribed).toBe(contacts)
  }))

test("a round doesn't wait for the previous round's exchange, and every exchange's outcomes are emitted", () =>
  inVirtualTime(({ cold, scheduler, expectObservable, expectSubscriptions }) => {
    const exchange = '--l-----r|   '
    const first = '   ^--------!   '
    const second = '  -----^--------!'
    const third = '   ----------^----!'
    const outcomes = '--l----lr---lr-'
    const bound = '   ^--------------!'
    const state = stateWith(scheduler, everyFiveMs)
    meet(state, 'a')
    const values = { l: 'late', r: 'replied' }
    const kinds$ = cold(exchange, values)
    const rounds$ = gossipRounds(quiet, exchangeWith(kinds$), state, scheduler)
    expectObservable(rounds$.pipe(map(({ kind }) => kind)), bound).toBe(outcomes, values)
    expectSubscriptions(kinds$.subscriptions).toBe([first, second, third])
  }))

test('a node with no peers retries a silent seed over a new connection in the first round after each backoff', () =>
  inVirtualTime(({ scheduler, expectObservable }) => {
    // The rounds:    r-r-r-r-r-r-r-r-r-r-r
    const requests = 's---s-----s-------s--'
    const state = stateWith(scheduler, { roundIntervalMs: 2, roundJitterMs: 0, probeTimeoutMs: 3, seedBackoffCapMs: 7 })
    state.seeds.replace([addressOf('seed')], 0)
    const requests$ = gossipRounds(quiet, exchangeWith(of('late')), state, scheduler).pipe(
      map(({ request: { purpose, to, route } }) => [purpose, to.host, route]),
    )
    expectObservable(requests$, subscribed).toBe(requests, { s: ['seed', 'seed', 'new'] })
  }))

test.each([
  ['restarts the interval', 1, 'a-------a-------a----a'],
  ['leaves the times alone if rounds have no jitter', 0, 'a----a---------a----a-'],
])("a neighbor's exchange replaces a resting node's round and %s, until a status change", (_, jitterMs, contacts) =>
  inVirtualTime(({ hot, scheduler, expectObservable }) => {
    const initiators = jitterMs > 0 ? '---a-------a------a--' : '-a-------a---------a-'
    const changes = '------------w--------'
    // Each draw is in the middle of its range, apart from the first.
    const random = chances(0, ...Array<number>(30).fill(0.5))
    const state = { ...stateWith(scheduler, { roundIntervalMs: 5, roundJitterMs: jitterMs }), random }
    meet(state, 'a')
    state.peers.regroupedMs = -Infinity
    hot(changes).subscribe(() => {
      state.peers.regroupedMs = scheduler.now()
    })
    const rounds$ = gossipRounds({ ...quiet, initiators$: hot(initiators) }, atOnce, state, scheduler)
    expectObservable(rounds$.pipe(hosts), '^---------------------!').toBe(contacts)
  }),
)

test.each([
  ['sticks to a few partners as long as they reply', 'replied', 4, 7],
  ['replaces every partner that is late to reply', 'late', 18, 24],
])('over 24 rounds with 100 peers, a node %s', (_, kind, least, most) => {
  const contacted = new Set<string>()
  inVirtualTime(({ scheduler }) => {
    const state = stateWith(scheduler, { roundIntervalMs: 1, roundJitterMs: 0 })
    for (let i = 0; i < 100; i++) meet(state, `p${i}`)
    state.peers.regroupedMs = Infinity // never at rest
    const rounds$ = gossipRounds(quiet, exchangeWith(of(kind)), state, scheduler)
    rounds$.pipe(take(24), hosts).subscribe((host) => contacted.add(host))
  })
  expect(contacted.size).toBeGreaterThanOrEqual(least)
  expect(contacted.size).toBeLessThanOrEqual(most)
})
