import { delay, filter, map, type Observable, Subject, take } from 'rxjs'
import type { Diagnostic } from '../../../src/core/events.js'
import type { Input } from '../../../src/core/step.js'
import { gossipRounds, heartbeatTicks } from '../../../src/runtime/timers.js'
import { SimulatedCluster } from '../../../src/testing/index.js'
import { delta, digestFrom, heard, refusalFrom, replyFrom, row } from '../../support/messages.js'
import { nodeA, play, type Sources } from '../../support/node.js'
import { inVirtualTime, type VirtualTime } from '../../support/virtual-time.js'

const pace = { roundIntervalMs: 1000, roundJitterMs: 0 }
const contact = { c: 's:9000' }

/** Leaves out the report that the node has not joined. */
const aboutSeeds = filter(({ kind }: Diagnostic) => kind !== 'not-joined')

const eachSecond = ({ scheduler }: VirtualTime, count: number): Observable<Input> =>
  gossipRounds(pace, () => 0, scheduler).pipe(take(count))

/** A network in which each send is refused a millisecond later, until `untilMs`. */
const playRefused = (time: VirtualTime, sources: Sources, untilMs = Infinity) => {
  const problems = new Subject<Extract<Input, { kind: 'unreachable' }>>()
  const node = nodeA({ ...pace, seeds: ['s:9000'], seedBackoffCapMs: 4000 })
  const played = play(time, node, { ...sources, problems })
  const refusedAt = (address: string) => ({ kind: 'unreachable', address, refused: true, detail: 'refused' }) as const
  const refusals$ = played.sends$.pipe(
    map(({ to }) => to),
    delay(1, time.scheduler),
    filter(() => time.scheduler.now() < untilMs),
  )
  time.scheduler.schedule(() => refusals$.subscribe((address) => problems.next(refusedAt(address))))
  return { ...played, contacts$: played.sends$.pipe(map(({ to }) => to)) }
}

describe('a seed that does not answer', () => {
  test('is retried with exponential backoff', () =>
    inVirtualTime((time) => {
      const contacts = 'c 249ms c 499ms c 999ms c 1999ms c 3999ms c 3999ms c'
      const unsub = '   12s !'
      const { contacts$ } = playRefused(time, { rounds: eachSecond(time, 13) })
      time.expectObservable(contacts$, unsub).toBe(contacts, contact)
    }))

  test('is reported once, after 10 s of silence', () =>
    inVirtualTime((time) => {
      const reported = '11751ms d'
      const { diagnostics$ } = playRefused(time, { rounds: eachSecond(time, 24) })
      const message =
        'the seed s:9000 does not answer (refused): the node keeps trying it; start it, or correct "seeds"'
      time
        .expectObservable(diagnostics$.pipe(aboutSeeds), '20s !')
        .toBe(reported, { d: { kind: 'unreachable', message, address: 's:9000' } })
    }))

  test('loses its backoff after its first reply', () =>
    inVirtualTime((time) => {
      const received = time.hot('760ms p', { p: heard(replyFrom('s', { exchange: 3 })) })
      const contacts = '         c 249ms c 499ms c 99ms c 249ms c'
      const { contacts$ } = playRefused(time, { rounds: eachSecond(time, 4), received }, 750)
      time.expectObservable(contacts$, '1200ms !').toBe(contacts, contact)
    }))

  test('counts as unreachable once its reply is overdue', () =>
    inVirtualTime((time) => {
      const heartbeats = heartbeatTicks(1000, time.scheduler).pipe(take(24))
      const node = nodeA({ ...pace, seeds: ['s:9000'], evaluationIntervalMs: 500, exchangeTimeoutMs: 1500 })
      const { diagnostics$ } = play(time, node, { rounds: eachSecond(time, 24), heartbeats })
      const reported = '13250ms d' // 1.5 s after the first digest that follows 10 s of silence
      const message = expect.stringContaining('s:9000 does not answer (no answer within 1500 ms)') as string
      time
        .expectObservable(diagnostics$.pipe(aboutSeeds), '20s !')
        .toBe(reported, { d: { kind: 'unreachable', message, address: 's:9000' } })
    }))
})

describe('a seed of another cluster', () => {
  const ofAnother = { cluster: 'other', expected: 'other', received: 'test' }
  const node = () => nodeA({ ...pace, seeds: ['service:9000'], probeTimeoutMs: 250, exchangeTimeoutMs: 1500 })

  test('is reported as refusing, not as unreachable', () =>
    inVirtualTime((time) => {
      const heartbeats = heartbeatTicks(1000, time.scheduler).pipe(take(4))
      const refusal = (exchange: number) => heard(refusalFrom('x', { ...ofAnother, exchange }))
      const received = time.hot('1ms d 249ms e', { d: refusal(1), e: refusal(2) })
      const contacts = '         s 249ms s 499ms s'
      const unsub = '            1s !'
      const reported = '         -d'
      const { sends$, diagnostics$ } = play(time, node(), { rounds: eachSecond(time, 6), heartbeats, received })
      time.expectObservable(sends$.pipe(map(({ to }) => to)), unsub).toBe(contacts, { s: 'service:9000' })
      const words = expect.stringContaining(
        'x (x:40000) refuses this node: cluster is test here, other there',
      ) as string
      const refused = { kind: 'refused-by-peer', message: words, address: 'x:40000' }
      time.expectObservable(diagnostics$.pipe(aboutSeeds), '20s !').toBe(reported, { d: refused })
    }))

  test('cannot change anything with an unsolicited refusal', () =>
    inVirtualTime((time) => {
      const stray = heard(refusalFrom('x', { ...ofAnother, exchange: 77 }))
      const { sends$ } = play(time, node(), { rounds: eachSecond(time, 2), received: time.hot('-d', { d: stray }) })
      const to$ = sends$.pipe(map(({ to }) => to))
      time.expectObservable(to$, '500ms !').toBe('s 249ms s', { s: 'service:9000' })
    }))
})

describe('a node without peers', () => {
  const lonely = { ...pace, seeds: ['s:9000'], evaluationIntervalMs: 250, probeTimeoutMs: 250, exchangeTimeoutMs: 2000 }
  const toSeed = (sends$: Observable<{ to: string }>) => sends$.pipe(map(({ to }) => to))

  test('asks one seed every 100 ms without waiting for replies', () =>
    inVirtualTime((time) => {
      const seeds = ['s:9000', 't:9000', 'u:9000']
      const expected = 's 99ms t 99ms u'
      const { sends$ } = play(time, nodeA({ ...lonely, seeds, random: () => 0 }), { rounds: time.hot('r') })
      time.expectObservable(toSeed(sends$), '249ms !').toBe(expected, { s: seeds[0], t: seeds[1], u: seeds[2] })
    }))

  test('asks no seed once a member has replied', () =>
    inVirtualTime((time) => {
      const heartbeats = heartbeatTicks(1000, time.scheduler)
      const received = time.hot('200ms n', { n: heard(replyFrom('b', { exchange: 1, deltas: [delta('b', 1)] })) })
      const unsub = '   999ms !'
      const { sends$ } = play(time, nodeA(lonely), { rounds: time.hot('r'), heartbeats, received })
      time.expectObservable(toSeed(sends$), unsub).toBe('s', { s: 's:9000' })
    }))
})

describe('seeds', () => {
  test('that lead to this node are reported and retried', () =>
    inVirtualTime((time) => {
      const echo = (exchange: number) => heard(digestFrom('a', { to: 'service:9000', exchange, rows: [row('a', 1)] }))
      const rounds = eachSecond(time, 4)
      const received = time.hot('1ms d 249ms e', { d: echo(1), e: echo(2) })
      const contacts = '         s 249ms s 499ms s'
      const reported = '         1ms d'
      const { effects$, diagnostics$ } = play(time, nodeA({ ...pace, seeds: ['service:9000'] }), {
        rounds,
        received,
      })
      const routes$ = effects$.pipe(
        filter((effect) => effect.kind === 'send'),
        map(({ route }) => route),
      )
      time.expectObservable(routes$, '1s !').toBe(contacts, { s: 'new' })
      const message =
        'the seed service:9000 was this node itself: it is asked again, as it may stand for several; if not, leave it out'
      time
        .expectObservable(diagnostics$.pipe(aboutSeeds), '20s !')
        .toBe(reported, { d: { kind: 'self-as-seed', message, address: 'service:9000' } })
    }))

  test('are not reported for a digest that only resembles an echo', () =>
    inVirtualTime((time) => {
      const forged = heard(digestFrom('a', { to: '10.0.0.1:9000', exchange: 77, rows: [row('a', 1)] }))
      const rounds = eachSecond(time, 2)
      const received = time.hot('1ms d', { d: forged })
      const { diagnostics$ } = play(time, nodeA({ ...pace, seeds: ['10.0.0.1:9000'] }), { rounds, received })
      time.expectObservable(diagnostics$.pipe(aboutSeeds), '20s !').toBe('')
    }))
})

test('a seed is asked again after the peer at its address has moved', () => {
  const cluster = new SimulatedCluster()
  cluster.start('seed', { options: { name: 'a' } })
  const b = cluster.start('b')
  cluster.advanceBy(5000)
  cluster.crash('seed')
  cluster.start('elsewhere', { seeds: ['b'], options: { name: 'a' } })
  cluster.advanceBy(5000)
  cluster.start('seed', { seeds: [], options: { name: 'c' } })
  expect(cluster.runUntil(() => b.peers.has('c'), 10_000)).toBeDefined()
})

test('a seed that starts under the name of a live node stops, even if its clock is behind', () => {
  const cluster = new SimulatedCluster()
  cluster.start('b')
  cluster.start('a', { seeds: ['b', 'seed'], options: { name: 'a' } })
  cluster.advanceBy(5000)
  cluster.start('seed', { seeds: [], options: { name: 'a' }, clockOffsetMs: -60_000 })
  cluster.advanceBy(10_000)
  expect(cluster.names).toEqual(['b', 'a'])
})
