import { map, mergeMap, range, share, Subject } from 'rxjs'
import {
  askThrough,
  exchangeOver,
  type Outcome,
  pendingExchanges,
  type Request,
  type SendFailure,
} from '../../../../src/gossip/core/rounds/exchange.js'
import type { Admitted } from '../../../../src/gossip/core/state/routing.js'
import { maxPendingExchanges } from '../../../../src/gossip/core/rounds/exchange.js'
import { inVirtualTime, type VirtualTime } from '../../../support/virtual-time.js'
import { digest, refusal, reply } from '../support/scene.js'
import { addressOf } from '../support/make.js'
import { stateWith } from '../support/state.js'

const messages: Record<string, Admitted> = {
  1: { kind: 'message', ...reply('b', { exchange: 1 }) },
  2: { kind: 'message', ...reply('b', { exchange: 2 }) },
  x: { kind: 'refusal', ...refusal('b', { exchange: 1 }) },
  e: { kind: 'echo', ...digest('me', { exchange: 1, to: 'b:1' }) },
  f: { kind: 'echo', ...digest('me', { exchange: 1, to: 'forged:1' }) },
}
const failures: Record<string, SendFailure> = {
  b: { kind: 'unreachable', address: 'b:1', detail: 'ECONNREFUSED' },
  n: { kind: 'unsent', address: 'b:1', detail: 'EMFILE' },
}
const kinds = {
  ...{ r: 'replied', x: 'refused', e: 'echoed', u: 'unreachable', n: 'unsent' },
  ...{ l: 'late', t: 'timed-out', a: 'abandoned' },
}
const kindsOnly = map(({ kind }: Outcome) => kind)

const requestTo = (host: string, purpose: Request['purpose'] = 'seed'): Request => ({
  purpose,
  to: addressOf(host),
  digest: { complete: true, rows: [] },
})

/** Creates a node whose exchanges are late after 3 ms, time out after 5 ms, and are abandoned after 40 ms. */
const node = ({ hot, scheduler }: VirtualTime, arriving = '', failing = '') => {
  const state = stateWith(scheduler, { probeTimeoutMs: 3, exchangeTimeoutMs: 5 })
  const { sendDigest, matching$ } = pendingExchanges(hot(arriving, messages), hot(failing, failures), state)
  matching$.subscribe()
  return { state, exchange: exchangeOver(sendDigest, state, scheduler) }
}

describe('an exchange', () => {
  // prettier-ignore
  it.each([
    ['completes on a timely reply, and ignores a duplicate',
      '--1-1',
      '--(r|)'],
    ['with no reply is marked late, then times out, and is finally abandoned',
      '',
      '---l-t 34ms (a|)'],
    ['still accepts a late reply',
      '----1',
      '---l(r|)'],
    ['still accepts a reply after timing out',
      '------ 33ms 1',
      '---l-t 33ms (r|)'],
    ['ignores the reply to another exchange',
      '-21',
      '--(r|)'],
    ["completes when it's refused",
      '-x1',
      '-(x|)'],
    ['completes when its own digest is echoed from the address that it dialled',
      '-fe',
      '--(e|)'],
  ])('%s', (_, arriving, outcomes) =>
    inVirtualTime((time) => {
      time.expectObservable(node(time, arriving).exchange(requestTo('b')).pipe(kindsOnly)).toBe(outcomes, kinds)
    }))

  it('ignores an echo and keeps waiting for the reply when probing an address with no known peer', () =>
    inVirtualTime((time) => {
      const arriving = '-e1   '
      const outcomes = '--(r|)'
      const outcomes$ = node(time, arriving).exchange(requestTo('b', 'probe'))
      time.expectObservable(outcomes$.pipe(kindsOnly)).toBe(outcomes, kinds)
    }))

  it('keeps waiting for a reply over an inbound connection, even if dialling the same address fails', () =>
    inVirtualTime((time) => {
      const failing = ' -b    '
      const arriving = '--1   '
      const outcomes = '--(r|)'
      const outcomes$ = node(time, arriving, failing).exchange({ ...requestTo('b'), over: digest('b').origin })
      time.expectObservable(outcomes$.pipe(kindsOnly)).toBe(outcomes, kinds)
    }))

  it("sends nothing until it's subscribed to, then one digest per subscriber", () =>
    inVirtualTime((time) => {
      const { state, exchange } = node(time)
      const outcomes$ = exchange({ ...requestTo('b'), route: 'new' })
      expect(state.journal.take()).toEqual([])
      for (let i = 0; i < 2; i++) outcomes$.subscribe()
      const sent = (exchange: number) => ({ to: addressOf('b'), route: 'new', message: { exchange, to: 'b:1' } })
      expect(state.journal.take()).toMatchObject([sent(1), sent(2)])
    }))

  it('reports how long a late reply took, and the next exchange waits twice that long', () =>
    inVirtualTime((time) => {
      const requests = 'b-----b----------'
      const arriving = '----1-----------2'
      const outcomes = '---lr---------(LT)'
      const bound = '   ^--------------!'
      const { exchange } = node(time, arriving)
      const outcomes$ = time.hot(requests).pipe(
        mergeMap((host) => exchange(requestTo(host))),
        map(({ kind, elapsedMs, after }) => [kind, elapsedMs, after]),
      )
      time.expectObservable(outcomes$, bound).toBe(outcomes, {
        l: ['late', 3, undefined],
        r: ['replied', 4, 'late'],
        L: ['late', 8, undefined],
        T: ['timed-out', 8, 'late'],
      })
    }))

  it.each([
    ['unreachable', 'b'],
    ['unsent', 'n'],
  ])('ends as %s, along with all other exchanges with the same address', (kind, failure) =>
    inVirtualTime((time) => {
      const requests = '(bcb)   '
      const failing = ` --${failure}`
      const outcomes = '--(bb)  '
      const bound = '   ^--!    '
      const { exchange } = node(time, '', failing)
      const outcomes$ = time.hot(requests).pipe(
        mergeMap((host) => exchange(requestTo(host))),
        map((outcome) => [outcome.kind, outcome.request.to.host]),
      )
      time.expectObservable(outcomes$, bound).toBe(outcomes, { b: [kind, 'b'] })
    }),
  )

  it("ends as unsent if it's the oldest one when the limit on pending exchanges is exceeded", () =>
    inVirtualTime((time) => {
      const arriving = '-12'
      const outcomes = 'n-r'
      const bound = '   ^--!'
      const { exchange } = node(time, arriving)
      const outcomes$ = range(1, maxPendingExchanges + 1).pipe(
        mergeMap((number) => exchange(requestTo(`p${number}`))),
        map(({ kind, request }) => [kind, request.to.host]),
      )
      time.expectObservable(outcomes$, bound).toBe(outcomes, { n: ['unsent', 'p1'], r: ['replied', 'p2'] })
    }))
})

test("askThrough only emits its own request's outcomes, and unsubscribing doesn't cancel the exchange", () =>
  inVirtualTime((time) => {
    const arriving = ' --2---1  '
    const impatient = '^---!    '
    const first = '    ---l     '
    const second = '   --(r|)   '
    const all = '      --rl-tr  '
    const { exchange } = node(time, arriving)
    const requests = new Subject<Request>()
    const outcomes$ = requests.pipe(mergeMap(exchange), share())
    const ask = askThrough(requests, outcomes$)
    time.expectObservable(outcomes$.pipe(kindsOnly)).toBe(all, kinds)
    time.expectObservable(ask(requestTo('b')).pipe(kindsOnly), impatient).toBe(first, kinds)
    time.expectObservable(ask(requestTo('b')).pipe(kindsOnly)).toBe(second, kinds)
  }))
