import { map, merge, tap } from 'rxjs'
import { checkOwnName, yieldNameIfRefused, probeIncumbent } from '../../../../src/gossip/core/joining/name-claim.js'
import { addressOf, delta } from '../support/make.js'
import { inFramesOf, like, refusal, rumor } from '../support/scene.js'

// Columns: the incoming messages, how host h answers, and what the node does.
// Messages: e is gossip about an earlier process at h, and m is a message from a different node at h.
// Actions: h is a probe of that host, and t is the node taking over the name.
test.each([
  ['after 4.25 s without an answer', '          e-e-----', '---', 'hhhhhhhhhhhhhhhhht--'],
  ['as soon as that address is unreachable', '  e-------', '--u', 'hht-----------------'],
  ['as soon as another node has that address', 'e--m--e-', '---', 'hhht----------------'],
])('a node takes over its name from an earlier process %s', (_, messages, answer, expected) =>
  inFramesOf(250, ({ state, scheduler, receive, network, see }) => {
    const { ask, asked$ } = network({ h: answer })
    const e = rumor('a', { deltas: [delta({ name: 'me', generation: 1, address: addressOf('h') })] })
    const merged$ = receive(messages, { e, m: rumor('h') }).pipe(tap((merged) => checkOwnName(state, merged)))
    see(merge(asked$, probeIncumbent(merged$, ask, state, scheduler).pipe(map(() => 't'))), expected)
  }),
)

test.each([
  ['a new node yields to an earlier process', false, -1, '-y-'],
  ['an established node yields to a later process', true, 1, '-y-'],
  ["an established node doesn't yield to an earlier process", true, -1, '---'],
])('when its name is refused, %s', (_, isEstablished, later, expected) =>
  inFramesOf(100, ({ state, act, network, see }) => {
    state.claim.isEstablished = isEstablished
    const sender = { name: 'me', address: addressOf('h'), generation: state.own.generation + later }
    const { requests, outcomes$ } = network(
      { h: '-x' },
      { x: { kind: 'refused', ...refusal('me', { reason: 'name', sender }) } },
    )
    act('p', {
      p: () => requests.next({ purpose: 'probe', to: sender.address, digest: { complete: false, rows: [] } }),
    })
    see(yieldNameIfRefused(outcomes$, state), expected, { y: like({ kind: 'yielded', rival: sender.address }) })
  }),
)
