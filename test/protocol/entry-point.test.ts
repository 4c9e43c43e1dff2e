// These tests use the functions as users import them. The tests in test/core specify each of them.
import { ConfigError } from 'grapevine-rx'
import {
  type Arrival,
  createNodeState,
  gossipRounds,
  incomingDeltas,
  type Outcome,
  phiEvaluations,
  type Request,
} from 'grapevine-rx/protocol'
import { asyncScheduler, map, mergeMap, NEVER, of } from 'rxjs'
import { TestScheduler } from 'rxjs/testing'
import { delta } from '../core/support/make.js'

const options = { cluster: 'test', name: 'ada', port: 9000 }

test('the functions share one state: a merged peer is evaluated, and contacted in the next round', () => {
  const scheduler = new TestScheduler((actual, expected) => expect(actual).toEqual(expected))
  scheduler.run(({ cold, expectObservable }) => {
    const state = createNodeState(options, scheduler, () => 0.5)
    const bob = delta({ name: 'bob', generation: 1 })
    const rumor: Arrival = {
      message: { type: 'rumor', cluster: 'test', sender: bob, deltas: [bob] },
      origin: { from: 'bob:1', reply: () => undefined },
    }
    const changed$ = incomingDeltas(cold('500ms r', { r: rumor }), state).pipe(
      mergeMap(({ changes }) => changes.map(({ peer }) => peer)),
    )
    const evaluated$ = phiEvaluations(changed$, state, scheduler).pipe(map(({ peer }) => peer.name))
    const exchange = (request: Request) => of<Outcome>({ kind: 'late', request })
    const contacted$ = gossipRounds({ prompts$: NEVER, initiators$: NEVER }, exchange, state, scheduler).pipe(
      map(({ request }) => request.peer?.name),
    )

    expectObservable(evaluated$).toBe('500ms b', { b: 'bob' })
    expectObservable(contacted$, '^ 1500ms !').toBe('1050ms b', { b: 'bob' })
  })
})

test.each<[object, string]>([
  [{ port: 0 }, 'must be a number from 1 to 65535'],
  [{ port: '9000-9001' }, 'must be a number from 1 to 65535'],
  [{ fanout: 2 }, 'use "tuning.fanout"'],
  [{ encryptionKeys: ['plain'] }, 'no option "encryptionKeys"'],
  [{ seeds: NEVER }, 'must be a fixed list'],
])('createNodeState refuses %j', (wrong, message) => {
  const create = () => createNodeState({ ...options, ...wrong }, asyncScheduler)
  expect(create).toThrow(ConfigError)
  expect(create).toThrow(message)
})
