import { filter, map, merge, NEVER, of } from 'rxjs'
import { admitMessages } from '../../../../src/gossip/core/joining/gate.js'
import { filterMap } from '../../../../src/lib/pure/operators.js'
import type { WireError } from '../../../../src/gossip/core/state/messages/frames.js'
import type { Incoming } from '../../../../src/gossip/core/state/routing.js'
import { addressOf } from '../support/make.js'
import { digest, inFramesOf, like, origin, report, type Scene } from '../support/scene.js'

/**
 * Feeds inputs to `admitMessages` and asserts on what it admits, replies and reports. Takes a marble diagram for each
 * of the four, and `values` maps their letters.
 */
const expectGate = (
  { state, hot, effects$, diagnostics$, see }: Scene,
  [inputs, passed, replies, reports]: readonly [string, string, string, string],
  values: Record<string, unknown>,
): void => {
  const inputs$ = hot(inputs, values as Record<string, Incoming | WireError>)
  const messages$ = inputs$.pipe(filter((input) => 'message' in input))
  const errors$ = inputs$.pipe(filterMap((error) => ('kind' in error ? { error, origin } : undefined)))
  const passed$ = admitMessages(messages$, errors$, state).pipe(map(({ kind }) => kind))
  see(passed$, passed, { M: 'message', E: 'echo', V: 'rival' })
  see(effects$.pipe(filterMap((effect) => (effect.kind === 'reply' ? effect.message : undefined))), replies, values)
  see(diagnostics$, reports, values)
}

test('admitMessages reports invalid data with advice, and only replies to a protocol version mismatch', () =>
  inFramesOf(60_000, (scene) => {
    const inputs = ' j-b-t-v-'
    const passed = ' --------'
    const replies = '------r-'
    const reports = 'w-w---u-'

    expectGate(scene, [inputs, passed, replies, reports], {
      j: { kind: 'not-json', detail: 'so it was' },
      b: { kind: 'out-of-bounds', detail: 'so it was' },
      t: { kind: 'unknown-type', detail: 'so it was' },
      v: { kind: 'unknown-version', detail: 'so it was', versions: [2, 2] },
      r: like({ reason: 'protocol-version', expected: 'protocol version 1', received: 'protocol version 2' }),
      w: report('refused-message', /^10.0.0.9:1234: so it was; find out which program is connecting to this port$/),
      u: report(
        'refused-message',
        /upgrade all nodes to the latest grapevine-rx release in their current major version before moving to the next major version$/,
      ),
    })
  }))

test("admitMessages handles messages that carry this node's own name, and answers observers directly", () =>
  inFramesOf(1, (scene) => {
    const { name, address, generation } = scene.state.own
    const from = (parts: object) => digest('me', { sender: { name, address, generation, ...parts } })
    const inputs = ' e-n-a-g-l-o-'
    const passed = ' E-M-M-M-V---'
    const replies = '--------r-v-'
    const reports = '--------c---'

    expectGate(scene, [inputs, passed, replies, reports], {
      e: from({}),
      n: from({ name: 'x' }),
      a: from({ address: addressOf('x') }),
      g: from({ generation: generation - 1 }),
      l: from({ generation: generation + 1, address: addressOf('x') }),
      o: digest('observer', { from: '' }),
      r: like({ type: 'refusal', reason: 'name' }),
      v: like({ type: 'reply', deltas: [like({ name: 'me' })] }),
      c: report('name-conflict', /at me:1 keeps it, and the one at x:1 has to stop/),
    })
  }))

test('admitMessages only remembers a limited number of the addresses it has reported', () =>
  inFramesOf(1, ({ state, diagnostics$, counts, see }) => {
    const senders = [...Array(1100).keys(), 1099, 0].map((i) => digest(`p${i}`, { cluster: 'staging' }))
    see(counts(merge(diagnostics$, admitMessages(of(...senders), NEVER, state))), 'n', { n: 1101 })
  }))

test('admitMessages reports a misconfigured address again after an hour', () =>
  inFramesOf(1_200_000, (scene) => {
    const inputs = ' ssssssss'
    const passed = ' --------'
    const replies = 'rrrrrrrr'
    const reports = 'w--w--w-'

    expectGate(scene, [inputs, passed, replies, reports], {
      s: digest('a', { cluster: 'staging' }),
      r: like({ type: 'refusal', reason: 'cluster' }),
      w: report('wrong-cluster'),
    })
  }))
