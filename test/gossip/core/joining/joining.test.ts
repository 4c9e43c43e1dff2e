import { ignoreElements, map, merge, NEVER, tap } from 'rxjs'
import { joinCluster, joinRequests, recordJoinProgress } from '../../../../src/gossip/core/joining/joining.js'
import { recordSeedResults, searchSeeds } from '../../../../src/gossip/core/joining/seed-search.js'
import { formatAddress, type SeedAddress } from '../../../../src/lib/pure/address.js'
import type { Delta } from '../../../../src/gossip/core/state/messages/message.js'
import { addressOf, delta, set } from '../support/make.js'
import { inFramesOf, reply, rumor } from '../support/scene.js'

const joined = { j: { kind: 'joined' } }
const own = { ...addressOf('me'), isOwn: true }

// Columns: the seeds, how the seed `s` answers, and when the node joins.
test.each<[string, SeedAddress[], string, string]>([
  ['bootstraps immediately if the only seed is itself', [own], '-', '(j|)'],
  ['bootstraps after 3 s if DNS may list more seeds', [{ ...own, name: 'dns' }], '-', '---(j|)'],
  ['bootstraps after 3 s if the other seed is also joining', [own, addressOf('s')], 'j', '---(j|)'],
  ["bootstraps once a local seed's port is closed", [own, { ...addressOf('s'), isLocal: true }], 'u', '-(j|)'],
  ['bootstraps after a remote seed is unreachable for 10 s', [own, addressOf('s')], 'u', '-----------(j|)'],
  ["doesn't bootstrap if a seed refuses it", [own, addressOf('s')], 'x', '--------------------'],
  ["doesn't bootstrap if it isn't one of its own seeds", [addressOf('s')], 'u', '--------------------'],
])('a node %s', (_, seeds, answer, expected) =>
  inFramesOf(1000, ({ state, scheduler, hot, network, see }) => {
    state.seeds.replace(seeds, 0)
    const { ask, outcomes$ } = network({ s: answer })
    see(
      merge(searchSeeds(hot('x'), NEVER, ask, state, scheduler), recordSeedResults(outcomes$, state)).pipe(
        ignoreElements(),
      ),
      '-'.repeat(20),
    )
    see(joinCluster(NEVER, hot('s'.repeat(20)), state, scheduler), expected, joined)
  }),
)

// Columns: when a certificate is rejected, and when the node joins. The next attempt always starts before the failed
// dial is reported.
test.each([
  ["doesn't bootstrap while its dials fail on certificate errors", 'xxxxxxxxxxxxxxxxxxxx', '--------------------'],
  ['bootstraps 10 s after an unreachable seed last refused it', 'xxxxx', '---------------(j|)'],
])('a busy node %s', (_, refusals, expected) =>
  inFramesOf(1000, ({ state, scheduler, hot, act, network, see }) => {
    state.seeds.replace([own, addressOf('s')], 0)
    const { ask, outcomes$ } = network({ s: 'u' })
    const steps$ = hot('s'.repeat(20))
    act(refusals, { x: () => state.seeds.refused(formatAddress(addressOf('s')), false) })
    see(
      merge(searchSeeds(hot('x'), NEVER, ask, state, scheduler), recordSeedResults(outcomes$, state)).pipe(
        ignoreElements(),
      ),
      '-'.repeat(20),
    )
    see(joinCluster(NEVER, steps$, state, scheduler), expected, joined)
  }),
)

describe('a node that finds a running cluster', () => {
  const request = { purpose: 'seed', to: addressOf('p'), digest: { complete: true, rows: [] } } as const
  const replied = (deltas: readonly Delta[], isJoining?: true) => ({ ...reply('p', { deltas, isJoining }), request })
  const messages = {
    r: replied([delta()]),
    n: replied([delta()], true), // p is still joining
    m: replied(['p', 'a', 'b', 'c'].map((name) => delta({ name }))), // enough new peers to suggest that there may be more
    c: replied([delta({ toVersion: 0, senderMaxVersion: 1 })]), // one of p's values is missing
    v: rumor('p', { deltas: [delta({ entries: [set(1, 'k')] })] }),
  }

  test.each([
    ['once a joined member replies', '                      -n-r-', '---(j|)', '---|'],
    ['only after asking again if there may be more peers', '-m-r-', '---(j|)', '-p-|'],
    ['only after copying the values that already existed', '-c-r-v-r', '-------(j|)', '-------|'],
  ])('joins %s', (_, arrivals, expected, requests) =>
    inFramesOf(10, ({ state, scheduler, receive, see }) => {
      const merged$ = receive(arrivals, messages).pipe(tap((merged) => recordJoinProgress(state, merged)))
      see(joinCluster(merged$, NEVER, state, scheduler), expected, joined)
      see(joinRequests(merged$, state).pipe(map(({ to }) => to.host)), requests)
    }),
  )
})
