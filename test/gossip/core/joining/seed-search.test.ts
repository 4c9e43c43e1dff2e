import { map, merge, NEVER } from 'rxjs'
import { handleAddressChanges } from '../../../../src/gossip/core/joining/address-changes.js'
import { searchSeeds } from '../../../../src/gossip/core/joining/seed-search.js'
import { addressOf } from '../support/make.js'
import { inFramesOf, requestTo, type Scene } from '../support/scene.js'

/** Runs `searchSeeds`, triggering a search at each `x` in `occasions`. Emits `s` for each attempt. */
const searching = ({ state, scheduler, hot, network }: Scene, seeds: string, answer: string, occasions = 'x') => {
  state.seeds.replace(seeds.split('').map(addressOf), 0)
  const { ask, asked$ } = network(Object.fromEntries(seeds.split('').map((host) => [host, answer])))
  return merge(asked$.pipe(map(() => 's')), searchSeeds(hot(occasions), NEVER, ask, state, scheduler))
}

test.each([
  ["every 100 ms while the seeds don't answer", '--', 's---s---s-'],
  ["immediately if a seed's port is closed", '-u', 'sss-------'],
])('a node that knows no members tries the next seed %s', (_, answer, expected) =>
  inFramesOf(25, (scene) => scene.see(searching(scene, 'abc', answer), expected)),
)

test('a node retries a seed with a backoff of up to 4 s whenever it knows no live member', () =>
  inFramesOf(250, (scene) => {
    const { state, peers, act, see } = scene
    const events = '   --------------------------------------------------m---------------l--'
    const occasions = 'x----------------------------------------------------------------x-x-'
    const expected = ' ss-s---s-------s---------------s---------------s-------------------s-'

    act(events, {
      m: () => {
        peers('p')
        state.joining.foundCluster()
      },
      l: () => state.peers.setStatus(state.peers.get('p')!, 'failed'),
    })
    see(searching(scene, 'a', '-', occasions), expected)
  }))

test('after an address change, a node contacts a seed immediately, and for five rounds whenever an exchange fails', () =>
  inFramesOf(500, ({ state, scheduler, peers, act, hot, network, see }) => {
    const { p } = peers('p')
    state.seeds.replace([addressOf('s')], 0)
    const { requests, outcomes$ } = network({ p: 'u' })
    const addresses = '--m-------------'
    const failures = ' f----f----f---f-'
    const expected = ' --s--s----s-----'

    act(failures, { f: () => requests.next(requestTo(p)) })
    const requests$ = handleAddressChanges(hot(addresses, { m: addressOf('new') }), outcomes$, state, scheduler)
    see(requests$.pipe(map(({ to }) => to.host)), expected)
  }))
