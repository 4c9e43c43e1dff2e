import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { map, share, Subject, VirtualTimeScheduler } from 'rxjs'
import { type Arrival, incomingDeltas } from '../../../../src/gossip/core/replication/incoming-deltas.js'
import { pullMissingWrites } from '../../../../src/gossip/core/replication/pulls.js'
import { declinedNames } from '../../../../src/gossip/core/state/digests/digest.js'
import type { Delta, DeltasMessage, PullMessage } from '../../../../src/gossip/core/state/messages/message.js'
import { inVirtualTime, type VirtualTime } from '../../../support/virtual-time.js'
import { deltas, reply, rumor } from '../support/scene.js'
import { delta, set } from '../support/make.js'
import { meet, stateWith } from '../support/state.js'
import { measureRoundTrip } from '../support/round-trips.js'

/** Creates a node that knows `a`, `b`, `p` and `q`. Its pulls are overdue after 4 ms and time out after 10 ms. */
const node = ({ hot, scheduler }: VirtualTime, arriving: string, arrivals: Record<string, Arrival>) => {
  const state = stateWith(scheduler, { probeTimeoutMs: 2, exchangeTimeoutMs: 10 })
  for (const name of ['a', 'b', 'p', 'q']) meet(state, name)
  const sent$ = pullMissingWrites(incomingDeltas(hot(arriving, arrivals), state).pipe(share()), state, scheduler).pipe(
    map((sent) => ({
      ...(sent.message as PullMessage),
      way: sent.kind === 'send' ? `address ${sent.to.host}` : sent.origin.from,
    })),
  )
  /** Formats each pull as its destination, followed by each requested peer and the version we already have. */
  const pulls$ = sent$.pipe(
    map(({ way, rows }) => `${way}: ${rows.map(({ name, maxVersion }) => name + String(maxVersion)).join(' ')}`),
  )
  return { state, sent$, pulls$ }
}

const announcement = (name: string, version: number): Delta => delta({ name, fromVersion: version })

/** Builds a rumor that announces versions without including their writes. */
const announces = (sender: string, ...told: readonly Delta[]): Arrival => ({
  ...rumor(sender, { deltas: told }),
  origin: { from: `connection ${sender}`, reply: () => undefined },
})

/** Builds an answer to a pull. It contains one write from a peer whose latest version is `senderMaxVersion`. */
const answer = (sender: string, pull: number, name: string, version: number, senderMaxVersion: number): Arrival => {
  const entries = [set(version, `k${version}`)]
  return deltas(sender, {
    pull,
    deltas: [delta({ name, fromVersion: version - 1, entries, toVersion: version, senderMaxVersion })],
  })
}

/** Rumors in which `a` and `b` each announce version 2 of `p`. */
const offers = { a: announces('a', announcement('p', 2)), b: announces('b', announcement('p', 2)) }
const firstPulls = { a: 'connection a: p0', b: 'connection b: p0', A: 'address a: p0' }

describe('pullMissingWrites', () => {
  it("pulls announced writes immediately over the rumor's connection, and again after a truncated answer", () =>
    inVirtualTime((time) => {
      const arriving = '-a--1--2--a|'
      const expected = '-a--r------|'
      const { pulls$ } = node(time, arriving, { ...offers, 1: answer('a', 1, 'p', 1, 2), 2: answer('a', 2, 'p', 2, 2) })
      time.expectObservable(pulls$).toBe(expected, { ...firstPulls, r: 'connection a: p1' })
    }))

  it("waits for an answer's last message before pulling again", () =>
    inVirtualTime((time) => {
      const arriving = 'a12-3|'
      const expected = 'a-r--|'
      const first = answer('a', 1, 'p', 1, 3)
      const { pulls$ } = node(time, arriving, {
        a: announces('a', announcement('p', 3)),
        1: { ...first, message: { ...(first.message as DeltasMessage), hasMore: true } },
        2: answer('a', 1, 'p', 2, 3),
        3: answer('a', 2, 'p', 3, 3),
      })
      time.expectObservable(pulls$).toBe(expected, { ...firstPulls, r: 'connection a: p2' })
    }))

  it("doesn't retry while a slow answer's messages keep arriving, but does once they stop", () =>
    inVirtualTime((time) => {
      const arriving = 'a-------1-------2-----------|'
      const expected = 'a-------------------------r-|'
      const part = (version: number): Arrival => {
        const arrival = answer('a', 1, 'p', version, 3)
        return { ...arrival, message: { ...(arrival.message as DeltasMessage), hasMore: true } }
      }
      const { pulls$ } = node(time, arriving, { a: announces('a', announcement('p', 3)), 1: part(1), 2: part(2) })
      time.expectObservable(pulls$, '^ 27ms !').toBe(expected.slice(0, -1), { ...firstPulls, r: 'address a: p2' })
    }))

  it("pulls the rest of a truncated reply from the sender's address", () =>
    inVirtualTime((time) => {
      const arriving = '-r-1|'
      const expected = '-A--|'
      const cut = reply('a', { deltas: [delta({ toVersion: 0, senderMaxVersion: 1 })] })
      const { pulls$ } = node(time, arriving, { r: cut, 1: answer('a', 1, 'p', 1, 1) })
      time.expectObservable(pulls$).toBe(expected, firstPulls)
    }))

  it("pulls a peer's writes from only one source at a time", () =>
    inVirtualTime((time) => {
      const arriving = 'ab-1|'
      const expected = 'a---|'
      const whole = deltas('a', { pull: 1, deltas: [delta({ entries: [set(2, 'k')] })] })
      time.expectObservable(node(time, arriving, { ...offers, 1: whole }).pulls$).toBe(expected, firstPulls)
    }))

  it('keeps one pull in flight per source, and rotates the order of the peers that it asks for', () =>
    inVirtualTime((time) => {
      const arriving = 'aq-1--2--3--4|'
      const expected = 'a--x--y--z---|'
      const { pulls$ } = node(time, arriving, {
        ...offers,
        q: announces('a', announcement('q', 2)),
        1: answer('a', 1, 'p', 1, 2),
        2: answer('a', 2, 'q', 1, 2),
        3: answer('a', 3, 'p', 2, 2),
        4: answer('a', 4, 'q', 2, 2),
      })
      const later = { x: 'connection a: q0 p1', y: 'connection a: p1 q1', z: 'connection a: q1' }
      time.expectObservable(pulls$).toBe(expected, { ...firstPulls, ...later })
    }))

  it("doesn't pull the writes of a peer that it has no room for", () =>
    inVirtualTime((time) => {
      const { state, pulls$ } = node(time, 'a|', offers)
      state.peers.get('p')!.decline()
      time.expectObservable(pulls$).toBe('-|')
    }))

  it('grows its window while answers are fast, and shrinks it to what arrives within an ack timeout', () =>
    inVirtualTime((time) => {
      const arriving = 'a123-------4-5|'
      const expected = 'abcd-------e--|'
      const answers = Object.fromEntries([1, 2, 3, 4, 5].map((pull) => [pull, answer('a', pull, 'p', pull, 5)]))
      const { sent$ } = node(time, arriving, { a: announces('a', announcement('p', 5)), ...answers })
      // The slow answer takes 7 ms longer than the fastest, and the ack timeout is 2 ms.
      const windows = { a: 16_384, b: 33_792, c: 68_608, d: 138_240, e: Math.floor((138_240 * 2) / 7) + 1024 }
      time.expectObservable(sent$.pipe(map(({ windowBytes }) => windowBytes))).toBe(expected, windows)
    }))
})

describe('an unanswered pull', () => {
  const arrivals = {
    ...offers,
    1: deltas('a', { pull: 1, deltas: [delta({ entries: [set(2, 'k')] })] }),
    2: deltas('b', { pull: 2, deltas: [delta({ entries: [set(2, 'k')] })] }),
    o: deltas('b', { pull: 1 }),
    e: deltas('a', { pull: 1 }),
  }

  // prettier-ignore
  it.each([
    ["times out, is retried once at the source's address, and is then abandoned",
      'a-------------------------|',
      'a---------A---------------|'],
    ["switches to another source as soon as it's overdue",
      'a-b---2-------------------|',
      'a---b---------------------|'],
    ['switches to a source that appears later, even if the silent one announces the writes again',
      'a-----ba-----2------------|',
      'a-----b-------------------|'],
    ["isn't retried if its answer arrives late but before the timeout",
      'a--------1----------------|',
      'a-------------------------|'],
    ["isn't retried a second time if its answer arrives after the timeout",
      'a-----------1-------------|',
      'a---------A---------------|'],
    ["isn't completed by an answer from a different node",
      'a-o-----------------------|',
      'a---------A---------------|'],
    ['is abandoned until the next announcement if the source responds with nothing new',
      'a-e-----------b-2---------|',
      'a-------------b-----------|'],
  ])('%s', (_, arriving, expected) =>
    inVirtualTime((time) => time.expectObservable(node(time, arriving, arrivals).pulls$).toBe(expected, firstPulls)))

  it('still times out after the usual delay when a partition has slowed a few replies', () =>
    inVirtualTime((time) => {
      const arriving = 'a-------------------------|'
      const expected = 'a---------A---------------|'
      const { state, pulls$ } = node(time, arriving, arrivals)
      for (const ms of [1, 1, 1, 1, 1, 40, 40, 40, 40]) measureRoundTrip(state.roundTrips, ms)
      time.expectObservable(pulls$).toBe(expected, firstPulls)
    }))

  // prettier-ignore
  it.each([
    ['times out after eight round trips on a slow network',
      '-----------------------------------------|',
      'a---------------------------------------A-'],
    ['times out sooner if a slow network recovers in the meantime',
      '---------------f-------------------------|',
      'a-------------------A---------------------'],
  ])('%s', (_, recovery, expected) =>
    inVirtualTime((time) => {
      const { state, pulls$ } = node(time, 'a', arrivals)
      measureRoundTrip(state.roundTrips, 5)
      time.hot(recovery).subscribe(() => [1, 1].forEach((ms) => measureRoundTrip(state.roundTrips, ms)))
      time.expectObservable(pulls$, '^ 41ms !').toBe(expected, firstPulls)
    }))

  it('stops blocking anti-entropy once it times out, even if the peer keeps announcing the missing writes', () =>
    inVirtualTime((time) => {
      const arriving = 'a----a----a----a----a-a--|'
      const digests = ' -d-------d-d-----------d-|'
      const declined = '-p-------p-n-----------n-|'
      const { state, pulls$ } = node(time, arriving, offers)
      pulls$.subscribe()
      const declined$ = time.hot(digests).pipe(map(() => declinedNames(state).names))
      time.expectObservable(declined$).toBe(declined, { p: ['p'], n: undefined })
    }))
})

test("pullMissingWrites releases a departed source's connection when a new source appears", async () => {
  setFlagsFromString('--expose-gc')
  const collectGarbage = runInNewContext('gc') as () => void
  const scheduler = new VirtualTimeScheduler()
  const state = stateWith(scheduler)
  const arrivals = new Subject<Arrival>()
  const subscription = pullMissingWrites(incomingDeltas(arrivals, state).pipe(share()), state, scheduler).subscribe()
  const offer = (name: string): WeakRef<object> => {
    const arrival = announces(name, announcement(name, 1))
    arrivals.next(arrival)
    arrivals.next(answer(name, state.requests.last, name, 1, 1))
    return new WeakRef(arrival.origin.reply)
  }
  const gone = offer('gone')
  state.peers.setStatus(state.peers.get('gone')!, 'left')
  const connections = [gone, offer('new')]
  await new Promise(setImmediate) // a WeakRef keeps its target alive until the current task ends
  collectGarbage()
  expect(connections.map((connection) => connection.deref() !== undefined)).toEqual([false, true])
  subscription.unsubscribe()
})

test('pullMissingWrites can pull from a source again after 99 newer sources have evicted it', () => {
  const scheduler = new VirtualTimeScheduler()
  const state = stateWith(scheduler)
  const arrivals = new Subject<Arrival>()
  const pulled: string[] = []
  const subscription = pullMissingWrites(incomingDeltas(arrivals, state).pipe(share()), state, scheduler).subscribe(
    ({ message }) => pulled.push(...(message as PullMessage).rows.map(({ name }) => name)),
  )
  const names = Array.from({ length: 100 }, (_, i) => `p${i}`)
  for (const name of names) {
    arrivals.next(announces(name, announcement(name, 1)))
    arrivals.next(answer(name, state.requests.last, name, 1, 1))
  }
  arrivals.next(announces('p0', announcement('p0', 2)))
  subscription.unsubscribe()
  expect(pulled).toEqual([...names, 'p0'])
})
