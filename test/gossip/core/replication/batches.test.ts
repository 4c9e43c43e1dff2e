import { filter, map, mergeWith, NEVER, observeOn, share } from 'rxjs'
import { forwardBatches } from '../../../../src/gossip/core/replication/batches.js'
import { type Arrival, incomingDeltas } from '../../../../src/gossip/core/replication/incoming-deltas.js'
import type { RumorMessage } from '../../../../src/gossip/core/state/messages/message.js'
import { inVirtualTime, type VirtualTime } from '../../../support/virtual-time.js'
import { delta, set } from '../support/make.js'
import { deltas, rumor } from '../support/scene.js'
import { meet, stateWith } from '../support/state.js'

/**
 * Emits the keys in each message that the node sends to one of its children, with a 5 ms batch interval. `p0` writes
 * `a` and then `b`, and `p1` writes `o`.
 */
const sentBy$ = ({ hot, scheduler }: VirtualTime, role: 'collector' | 'relay', heard: string) => {
  const state = stateWith(scheduler, { maxBatchMs: 5 })
  const names = Array.from({ length: 12 }, (_, i) => meet(state, `p${i}`).name)
  const via = role === 'collector' ? 'me' : names.find((name) => state.peers.childrenFor(name).length > 0)!
  const [child] = state.peers.childrenFor(via)
  const write = (name: string, version: number, key: string) => [
    delta({ name, fromVersion: version - 1, entries: [set(version, key, '')] }),
  ]
  const arrivals: Record<string, Arrival> = {
    a: rumor('p0', { via, deltas: write('p0', 1, 'a') }),
    b: rumor('p0', { via, deltas: write('p0', 2, 'b') }),
    o: rumor('p1', { via, deltas: write('p1', 1, 'o') }),
    e: deltas('p2', { deltas: [...write('p0', 1, 'a'), ...write('p0', 2, 'b')] }),
    u: rumor('p0', { via: 'unknown', deltas: write('p0', 1, 'a') }),
    w: rumor('p0', { via, deltas: write('unknown', 1, 'a') }),
  }
  const merged$ = incomingDeltas(hot(heard, arrivals), state).pipe(mergeWith(NEVER), share())
  return forwardBatches(merged$, merged$.pipe(observeOn(scheduler)), state, scheduler).pipe(
    filter((sent) => sent.kind === 'send' && sent.to.host === child?.name),
    map(({ message }) =>
      (message as RumorMessage).deltas.flatMap(({ entries }) => entries.map(({ key }) => key)).join(''),
    ),
  )
}

// prettier-ignore
test.each([
  ['collector', 'sends the first hand-over immediately, and batches the following ones',
    '-ab-o---',
    '-a----x-'],
  ['collector', "doesn't send writes from an unknown writer",
    '-w------',
    '--------'],
  ['relay', 'forwards batches without waiting',
    '-ab-o---',
    '-ab-o---'],
  ['relay', 'forwards a batched write even if an exchange delivered it first',
    '-e-b----',
    '---b----'],
  ['relay', 'holds a write that follows a gap, and forwards it once the gap is filled',
    '-b--e---',
    '----b---'],
  ['relay', "doesn't forward batches from an unknown collector",
    '-u------',
    '--------'],
] as const)('a %s %s', (role, _, heard, sent) =>
  inVirtualTime((time) => time.expectObservable(sentBy$(time, role, heard)).toBe(sent, { a: 'a', b: 'b', o: 'o', x: 'bo' })))
