import * as t from 'io-ts'
import { BehaviorSubject, EMPTY, isObservable, NEVER, type Observable, Subject, VirtualTimeScheduler } from 'rxjs'
import { Placement } from '../../../src/features/entities/cluster/placement.js'
import { nameOf } from '../../../src/features/entities/cluster/process.js'
import { RpcBatcher } from '../../../src/features/entities/cluster/rpc-batcher.js'
import { fullBatchLength, refused } from '../../../src/features/entities/cluster/rpcs.js'
import { RequestError } from '../../../src/features/messages/index.js'

describe('a placement', () => {
  /** The placement of `a`, whose membership list the test writes. Its peers `b` and `c` are registered, and `d` is not. */
  const follow = ({ current$ = new BehaviorSubject(true) } = {}) => {
    const time = { nowMs: 0 }
    const members = new Map<string, object>()
    const values = new Map<string, object>()
    const changed$ = new BehaviorSubject(undefined)
    const gossip = { name: 'a', members, peers: members, members$: changed$, namespace: () => keys }
    const keys = {
      scheduler: { now: () => time.nowMs },
      clock: () => ({ wallMs: time.nowMs }),
      value: (name: string, key: string) => (key === 'process/type' ? values.get(name) : undefined),
      set: (_: string, value: object) => values.set('a', value),
      values$: () => changed$,
      liveUpdates$: NEVER,
      exchange$: () => EMPTY,
      isCurrent$: () => current$,
    }
    const see = (name: string, status: string, value?: object): void => {
      members.set(name, { name, status, since: time.nowMs, roles: [], zone: name, isReady: true })
      if (value !== undefined) values.set(name, { format: 1, ...value })
      changed$.next(undefined)
    }
    const register = (name: string, status = 'alive'): void =>
      see(name, status, { ...values.get('a'), process: `1 ${name}` })
    for (const name of 'abcd') see(name, 'alive')
    const placement = new Placement(gossip as never, keys as never, 'type', undefined)
    placement.follow$('store').subscribe()
    for (const name of 'bc') register(name)
    return { placement, see, register, members, values }
  }

  test('knows when it has heard from its peers', () => {
    const current$ = new BehaviorSubject(false)
    const { placement } = follow({ current$ })
    expect(placement.hasHeardPeers).toBe(false)
    current$.next(true)
    expect(placement.hasHeardPeers).toBe(true)
  })

  test('takes a process for gone once it has failed, was forgotten or has closed the type, but not an unknown one', () => {
    const { placement, see, members, values } = follow()
    const gone = () => ['1 b', '1 c', '1 d', '1 unknown'].filter((process) => placement.isGone(process))
    see('b', 'failed')
    expect(gone()).toEqual(['1 b'])
    members.delete('b')
    values.delete('c')
    see('c', 'alive')
    expect(gone()).toEqual(['1 b', '1 c'])
  })

  test('gives no entities to a process that closes', () => {
    const { placement, see } = follow()
    placement.publishClosing$().subscribe()
    see('a', 'alive')
    expect(placement.candidates.map(nameOf)).toEqual(['b', 'c'])
  })
})

describe('the RPC batcher', () => {
  const create = () => {
    const rpc = { name: 'echo', request: t.number, response: t.type({ results: t.string }) }
    const scheduler = new VirtualTimeScheduler()
    const sent: unknown[] = []
    const answers: string[] = []
    const firstResponse$ = new Subject<unknown>()
    const messages = {
      answer: jest.fn<undefined, [unknown, (batch: object, caller: object) => Observable<unknown> | unknown[]]>(),
      reportUnreadable: jest.fn(),
      request$: (_peer: string, _topic: unknown, { requests }: { requests: unknown }) =>
        sent.push(requests) === 1 ? firstResponse$ : NEVER,
    }
    const batcher = new RpcBatcher(messages as never, scheduler, () => '2 a', 1000)
    batcher.answer(rpc, (mib, respond) => respond({ kind: 'done', response: { results: 'x'.repeat(mib * 2 ** 20) } }))
    const ask = (request: number, options = {}, to = '1 b'): void =>
      batcher.ask(to, rpc, request, ({ kind }) => answers.push(kind), options)
    const receive = (to: string, requests: unknown[]): unknown => {
      let result: unknown = messages.answer.mock.calls[0]![1]({ to, kind: 'echo', requests }, { peer: 'b' })
      if (isObservable(result)) {
        result.subscribe((value) => {
          result = value
        })
      }
      return result
    }
    return { ask, receive, scheduler, sent, answers, firstResponse$, messages }
  }

  test('batches by receiver and group, and sends a full batch at once', () => {
    const { ask, scheduler, sent } = create()
    for (const request of [1, 2, 3]) ask(request, { length: fullBatchLength / 2 })
    ask(4, { group: 'other' })
    ask(5, {}, '1 c')
    expect(sent).toEqual([[1, 2]])
    scheduler.flush()
    expect(sent).toEqual([[1, 2], [4], [5], [3]])
  })

  test('lets a batch wait for the previous response for up to 2 ms', () => {
    const { ask, scheduler, sent, firstResponse$ } = create()
    for (const request of [1, 2]) {
      ask(request)
      scheduler.flush()
    }
    expect([sent.length, scheduler.now()]).toEqual([2, 2])
    firstResponse$.error(new Error('failed'))
    scheduler.flush()
    expect(sent).toHaveLength(2)
  })

  test.each([
    { code: 'UNAVAILABLE', isRetrySafe: true, kind: 'refused' },
    { code: 'UNAVAILABLE', isRetrySafe: false, kind: 'gone' },
    { code: 'TIMEOUT', isRetrySafe: false, kind: 'inDoubt' },
  ])('translates a failed request: %j', ({ kind, ...details }) => {
    const { ask, answers, firstResponse$ } = create()
    ask(1, { length: fullBatchLength })
    firstResponse$.error(new RequestError('failed', details as never))
    expect(answers).toEqual([kind])
  })

  test('treats a malformed or missing answer as in doubt', () => {
    const { ask, scheduler, answers, firstResponse$, messages } = create()
    for (const request of [1, 2, 3]) ask(request)
    scheduler.flush()
    firstResponse$.next(['[]', 7].map((results) => ({ kind: 'done', response: { results } })))
    firstResponse$.complete()
    expect([answers, messages.reportUnreadable.mock.calls]).toEqual([['done', 'inDoubt', 'inDoubt'], [['b', 'echo']]])
  })

  test('refuses a malformed RPC, and one for an earlier process with its name', () => {
    const { receive } = create()
    expect([receive('1 a', [0]), ...['0', null, {}].map((request) => receive('2 a', [request]))]).toEqual(
      Array(4).fill([refused]),
    )
  })

  test('ends a response at 2 MiB of results', () => {
    expect((create().receive('2 a', [1, 1, 1]) as unknown[]).length).toBe(2)
  })
})
