// Marble tests of the functions in `grapevine-rx/protocol`. Run them with: npx jest examples/testing
import {
  type Arrival,
  createNodeState,
  gossipRounds,
  incomingDeltas,
  type Outcome,
  phiEvaluations,
  type Request,
} from 'grapevine-rx/protocol'
import { filter, map, mergeMap, NEVER, of, share } from 'rxjs'
import { TestScheduler } from 'rxjs/testing'

const newScheduler = (): TestScheduler => new TestScheduler((actual, expected) => expect(actual).toEqual(expected))

// `exchange$` stands in for the network. The first round starts at a random time, so we pass a fixed `random`.
test('a node without peers contacts its seed in every round', () => {
  const scheduler = newScheduler()
  scheduler.run(({ expectObservable }) => {
    const state = createNodeState({ cluster: 'orders', port: 7820, seeds: ['10.0.0.2:7820'] }, scheduler, () => 0.5)
    const exchange$ = (request: Request) => of<Outcome>({ kind: 'timed-out', request })
    const outcomes$ = gossipRounds({ prompts$: NEVER, initiators$: NEVER }, exchange$, state, scheduler)
    const purposes$ = outcomes$.pipe(map(({ request }) => request.purpose))
    expectObservable(purposes$, '^ 1500ms !').toBe('50ms s 999ms s', { s: 'seed' })
  })
})

const bob = { name: 'bob', address: { host: '10.0.0.2', port: 7820 }, generation: 1 }
const cleo = { name: 'cleo', address: { host: '10.0.0.3', port: 7820 }, generation: 1 }

const rumor = (sender: typeof bob, about: typeof bob, status: 'alive' | 'failed'): Arrival => {
  const versions = { fromVersion: 0, toVersion: 1, senderMaxVersion: 1, gcVersion: 0 }
  const entry = { kind: 'set', key: 'load', value: 0.3, version: 1, remainingMs: Infinity, bytes: 16 } as const
  const delta = { ...about, ...versions, heartbeat: 1, status, ageMs: 0, entries: [entry] }
  return {
    message: { type: 'rumor', cluster: 'orders', sender, deltas: [delta] },
    origin: { from: `${sender.address.host}:7820`, reply: () => undefined },
  }
}

// None of these functions declares a peer failed, so the evaluations continue until we unsubscribe.
test("a peer's phi keeps rising after another peer reports that it has failed", () => {
  const scheduler = newScheduler()
  scheduler.run(({ hot, expectObservable }) => {
    const state = createNodeState({ cluster: 'orders', port: 7820 }, scheduler)
    const rumors = { b: rumor(bob, bob, 'alive'), c: rumor(cleo, cleo, 'alive'), f: rumor(cleo, bob, 'failed') }
    const merged$ = incomingDeltas(hot('bc 998ms f', rumors), state).pipe(share())

    const kinds$ = merged$.pipe(map(({ changes }) => changes.map(({ kind }) => kind)))
    expectObservable(kinds$).toBe('nn 998ms f', { n: ['introduced', 'written'], f: ['reported-failed'] })

    const doubts$ = merged$.pipe(
      mergeMap(({ changes }) => changes),
      filter(({ kind }) => kind === 'reported-failed'),
      map(({ peer }) => peer),
    )
    const phi$ = phiEvaluations(doubts$, state, scheduler).pipe(map(({ phi }) => phi.toFixed(2)))
    expectObservable(phi$, '^ 1600ms !').toBe('1s a 249ms b 249ms c', { a: '3.13', b: '3.16', c: '3.20' })
  })
})
