import { EMPTY, map, NEVER } from 'rxjs'
import { missedGoodbyeChecks } from '../../../../src/gossip/core/replication/extra-exchanges.js'
import { leaveCluster } from '../../../../src/gossip/core/leaving/leave.js'
import { incomingDeltas } from '../../../../src/gossip/core/replication/incoming-deltas.js'
import type { RumorMessage } from '../../../../src/gossip/core/state/messages/message.js'
import type { NodeState } from '../../../../src/gossip/core/state/node-state.js'
import type { Effect } from '../../../../src/gossip/core/state/journal.js'
import { inVirtualTime, type VirtualTime } from '../../../support/virtual-time.js'
import { digest, rumor, senderOf } from '../support/scene.js'
import { delta } from '../support/make.js'
import { meet, stateWith } from '../support/state.js'

/** Creates a node with one peer, `a`, and with round and heartbeat intervals of 5 ms. */
const node = ({ scheduler }: VirtualTime): NodeState => {
  const state = stateWith(scheduler, { roundIntervalMs: 5, heartbeatIntervalMs: 5 })
  meet(state, 'a')
  return state
}

const write = ({ writes }: NodeState, count: number, bytes: number): void => {
  for (let i = 0; i < count; i++) writes.write({ key: `k${i}`, value: 1, deadlineMs: Infinity, bytes })
}

/** Formats a message as its recipient, followed by each delta's name, status and entry count. */
const inWords = map((sent: Effect): string => {
  if (sent.kind !== 'send') return sent.kind
  const told = (sent.message as RumorMessage).deltas.map(
    ({ name, status, entries }) => `${name} ${status} ${entries.length}`,
  )
  return `${sent.to.host}: ${told.join(', ')}`
})

describe('leaveCluster', () => {
  it("immediately sends the whole map, including queued writes, to each peer and the last digest's sender", () =>
    inVirtualTime((time) => {
      const initiators = '-x-y-    '
      const leaves = '    -----l   '
      const sent = '      -----(ayay)'
      const state = node(time)
      state.writes.limitPerSecond = 1
      write(state, 20, 100)
      const merged$ = incomingDeltas(time.hot(initiators).pipe(map((name) => digest(name))), state)
      const sent$ = leaveCluster(
        { flushes$: NEVER, leaves$: time.hot(leaves), control$: merged$ },
        () => NEVER,
        state,
        time.scheduler,
      ).pipe(inWords)
      time.expectObservable(sent$).toBe(sent, { a: 'a: me left 20', y: 'y: me left 20' })
    }))

  it("first pushes the writes that don't fit in the goodbye, regardless of credit", () =>
    inVirtualTime((time) => {
      const leaves = '-l    '
      const sent = '  -(12g)'
      const state = node(time)
      write(state, 100, 1000)
      const sent$ = leaveCluster(
        { flushes$: NEVER, leaves$: time.hot(leaves), control$: NEVER },
        () => NEVER,
        state,
        time.scheduler,
      ).pipe(inWords)
      time.expectObservable(sent$).toBe(sent, { 1: 'a: me alive 65', 2: 'a: me alive 35', g: 'a: me left 16' })
    }))

  it("passes on other peers' goodbyes from the last round", () =>
    inVirtualTime((time) => {
      const departures = '-xy----'
      const leaves = '    ------l'
      const sent = '      ------(gg)'
      const state = node(time)
      time.hot(departures).subscribe((name) => meet(state, name, { status: 'left' }))
      time
        .expectObservable(
          leaveCluster(
            { flushes$: NEVER, leaves$: time.hot(leaves), control$: NEVER },
            () => NEVER,
            state,
            time.scheduler,
          ).pipe(inWords),
        )
        .toBe(sent, { g: 'a: me left 0, y left 0' })
    }))

  it('sends nothing while its name is contested', () =>
    inVirtualTime((time) => {
      const state = node(time)
      state.claim.incumbent = senderOf('me')
      time
        .expectObservable(
          leaveCluster(
            { flushes$: EMPTY, leaves$: time.hot('-l|'), control$: NEVER },
            () => NEVER,
            state,
            time.scheduler,
          ),
        )
        .toBe('--|')
    }))
})

test('a heartbeat after failed peers recover, a node asks three peers whether it missed any older goodbyes', () =>
  inVirtualTime((time) => {
    const recoveries = '-x-y-z----------'
    const requests = '  ------(rrr)-----'
    const state = node(time)
    for (const name of ['x', 'y', 'z']) meet(state, name, { status: 'failed' })
    meet(state, 'old', { status: 'failed', ageMs: 60_000 })
    const arrivals$ = time.hot(recoveries).pipe(map((name) => rumor(name, { deltas: [delta({ name, heartbeat: 2 })] })))
    const requests$ = missedGoodbyeChecks(incomingDeltas(arrivals$, state), state, time.scheduler)
    const asked$ = requests$.pipe(map(({ digest: { rows } }) => rows.map(({ name }) => name)))
    time.expectObservable(asked$).toBe(requests, { r: ['me', 'old'] })
  }))
