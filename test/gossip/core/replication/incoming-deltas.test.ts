import { map } from 'rxjs'
import { indirectReportChecks } from '../../../../src/gossip/core/replication/extra-exchanges.js'
import { type Arrival, incomingDeltas, type Merged } from '../../../../src/gossip/core/replication/incoming-deltas.js'
import type { PeerChange } from '../../../../src/gossip/core/replication/merge.js'
import type { Request } from '../../../../src/gossip/core/rounds/exchange.js'
import { inVirtualTime, type VirtualTime } from '../../../support/virtual-time.js'
import { deltas, digest, origin, reply, rumor } from '../support/scene.js'
import { addressOf, delta, row, set } from '../support/make.js'
import { generationAt } from '../support/settings.js'
import { meet, stateWith } from '../support/state.js'

const request: Request = { purpose: 'peer', to: addressOf('b'), digest: { complete: true, rows: [] } }

/** Creates a node that knows `b`, `p` and the failed peer `f`, with a 4 ms ack timeout. */
const node = ({ hot, scheduler }: VirtualTime, arriving: string, arrivals: Record<string, Arrival>) => {
  const state = stateWith(scheduler, { probeTimeoutMs: 4 })
  for (const name of ['b', 'p']) meet(state, name)
  meet(state, 'f', { status: 'failed' })
  return { state, merged$: incomingDeltas(hot(arriving, arrivals), state) }
}

const inWords = (changes: readonly PeerChange[]): string =>
  changes.map(({ peer, kind }) => `${peer.name} ${kind}`).join(', ')

/** Merges one message and asserts on the part of the result that `partOf` selects. */
const expectMerged = (arrival: Arrival, partOf: (merged: Merged) => unknown, expected: unknown): void =>
  inVirtualTime((time) =>
    time.expectObservable(node(time, '-m|', { m: arrival }).merged$.pipe(map(partOf))).toBe('-x|', { x: expected }),
  )

test('incomingDeltas emits immediately and exactly once per message, even if the message changes nothing', () =>
  inVirtualTime((time) => {
    const arriving = '-m--m--g--n|'
    const written = ' -3--0--0--1|'
    const { state, merged$ } = node(time, arriving, {
      m: rumor('p', { deltas: [delta({ entries: [set(1, 'x'), set(2, 'y'), set(3, 'z')] })] }),
      g: rumor('p', { deltas: [delta({ fromVersion: 4, entries: [set(5, 'after a gap')] })] }),
      n: rumor('p', { deltas: [delta({ fromVersion: 2, entries: [set(3, 'z'), set(4, 'next')] })] }),
    })
    const entries$ = merged$.pipe(map(() => state.journal.take().filter(({ kind }) => kind === 'update')))
    time.expectObservable(entries$.pipe(map(({ length }) => String(length)))).toBe(written)
  }))

const entries = [set(1, 'k')]
const write = (name: string, parts = {}) => ({ deltas: [delta({ name, entries, ...parts })] })

test.each<[string, Arrival, string]>([
  ['an unknown sender can introduce itself', rumor('new', write('new')), 'new introduced, new written'],
  ['a reply can introduce any peer', { ...reply('b', write('new')), request }, 'new introduced, new written'],
  [
    'a later generation replaces the known one',
    rumor('b', write('p', { generation: generationAt(1) })),
    'p introduced, p written',
  ],
  ['an earlier generation is ignored', rumor('b', write('p', { generation: generationAt(-1) })), ''],
  [
    "a peer's recovery is emitted before its writes",
    rumor('b', write('f', { heartbeat: 2 })),
    'f recovered, f written',
  ],
  ["a peer's departure is emitted after its writes", rumor('b', write('p', { status: 'left' })), 'p written, p left'],
  ["a digest row doesn't introduce a peer", digest('b', { rows: [row({ name: 'new' })] }), ''],
  [
    'a digest row that says a peer has failed only counts as a report',
    digest('b', { rows: [row({ status: 'failed' })] }),
    'p reported-failed',
  ],
])('%s', (_, arrival, changes) => expectMerged(arrival, (merged) => inWords(merged.changes), changes))

test.each<[string, Arrival, string]>([
  ['in a rumor count as news to pass on', rumor('b', write('p')), 'p written'],
  ['received directly from their writer count as news to pass on', deltas('p', write('p')), 'p written'],
  [
    'in a reply that verifies a rumor count as news to pass on',
    { ...reply('b', write('p')), request: { ...request, isForRumor: true } },
    'p written',
  ],
  ["in a delta from a third node aren't passed on", deltas('b', write('p')), ''],
  [
    "in a truncated delta from their writer aren't passed on",
    deltas('p', write('p', { toVersion: 1, senderMaxVersion: 9 })),
    '',
  ],
])('writes %s', (_, arrival, news) => expectMerged(arrival, (merged) => inWords(merged.news), news))

test("a delta about this node's own name is passed on in aboutOwnName instead of being merged", () =>
  expectMerged(rumor('b', write('me')), ({ changes, aboutOwnName }) => [changes, aboutOwnName], [
    [],
    write('me').deltas,
  ]))

test.each<[string, Request, number, boolean]>([
  ["true for a round's reply that introduces 3 peers", request, 3, true],
  ["false for a round's reply that introduces 4 peers", request, 4, false],
  ['false for the reply to a probe', { ...request, purpose: 'probe' }, 0, false],
])('hasAllPeers is %s', (_, answered, length, expected) => {
  const introductions = Array.from({ length }, (_, i) => delta({ name: `new${i}` }))
  expectMerged(
    { ...reply('b', { deltas: introductions }), request: answered },
    ({ hasAllPeers }) => hasAllPeers,
    expected,
  )
})

describe('an unsolicited delta about an unknown peer other than its sender', () => {
  const heard = ({ changes, indirectReports }: Merged) => [inWords(changes), indirectReports.map(({ name }) => name)]

  it("is treated as an indirect report and isn't merged", () =>
    expectMerged(rumor('b', write('new')), heard, ['', ['new']]))

  it('is merged if the sender has a certificate', () => {
    const certified = { ...rumor('b', write('new')), origin: { ...origin, names: ['b'] } }
    expectMerged(certified, heard, ['new introduced, new written', []])
  })

  it('is verified by dialling the sender, at most once per ack timeout', () =>
    inVirtualTime((time) => {
      const arriving = 'x-xyx-x-d|'
      const requests = 'x--yx---d|'
      const { state, merged$ } = node(time, arriving, {
        x: rumor('b', write('x')),
        y: rumor('p', { deltas: [delta({ name: 'x' }), delta({ name: 'y' })] }),
        d: deltas('b', write('x')),
      })
      const requests$ = indirectReportChecks(merged$, state).pipe(
        map(({ to, digest: { rows }, isForRumor }) => [to.host, rows.map(({ name }) => name), isForRumor]),
      )
      time.expectObservable(requests$).toBe(requests, {
        x: ['b', ['x', 'me'], true],
        y: ['p', ['y', 'me'], true],
        d: ['b', ['x', 'me'], false],
      })
    }))

  it('is still verified if 1,024 checks are pending, and the oldest check is dropped', () =>
    inVirtualTime((time) => {
      const arriving = 'xmyx|'
      const requests = 'xmyx|'
      const { state, merged$ } = node(time, arriving, {
        x: rumor('b', write('x')),
        m: rumor('b', { deltas: ['x', ...Array(1023).keys()].map((name) => delta({ name: `${name}` })) }),
        y: rumor('b', { deltas: ['x', 'y'].map((name) => delta({ name })) }),
      })
      const requests$ = indirectReportChecks(merged$, state).pipe(map(({ digest }) => digest.rows[0]?.name))
      time.expectObservable(requests$).toBe(requests, { x: 'x', m: '0', y: 'y' })
    }))
})
