import { withCluster } from 'grapevine-rx/testing'
import { officeSchema, presence } from '../../../../examples/testing/presence.js'

// A worked example that tests a service built on `updates$` and `failures$` through a partition, in virtual time. Each
// column is one second. Ann, Bob and Cid each run a node in the same cluster, and `page$` is what Ann sees.
const office = { nodes: ['ann', 'bob', 'cid'], columnMs: 1000, options: { schema: officeSchema } }
const graceMs = 20_000

const both = { 'bob:7000': 'busy', 'cid:7000': 'free' }
const noBob = { 'bob:7000': 'unreachable', 'cid:7000': 'free' }

describe('the example presence service', () => {
  test("shows each peer's status, and removes a peer that leaves", () => {
    withCluster(office, ({ cluster, timeline, expectStream }) => {
      const page$ = presence(cluster.gossip('ann'), graceMs)
      timeline('                   -b-c-l-', {
        b: () => cluster.gossip('bob').set('status', 'busy'),
        c: () => cluster.gossip('cid').set('status', 'free'),
        l: () => cluster.leave('bob'),
      })
      expectStream(page$).toBe('-b-c-l-', { b: { 'bob:7000': 'busy' }, c: both, l: { 'cid:7000': 'free' } })
    })
  })

  test('shows a peer as unreachable during a short partition, then restores its status', () => {
    withCluster(office, ({ cluster, timeline, expectStream }) => {
      const page$ = presence(cluster.gossip('ann'), graceMs)
      timeline('   (bc)-', {
        b: () => cluster.gossip('bob').set('status', 'busy'),
        c: () => cluster.gossip('cid').set('status', 'free'),
      })
      timeline('   ------p--------------h------------', {
        p: () => cluster.network.partition(['ann', 'cid'], ['bob']),
        h: () => cluster.network.heal(),
      })
      expectStream(page$, { withinMs: 12_000, label: "Ann's page" }) //
        .toBe('    (bc)--u--------------c------------', { b: { 'bob:7000': 'busy' }, c: both, u: noBob })
    })
  })

  test('removes a peer once a partition outlasts the grace period [slow]', () => {
    withCluster(office, ({ cluster, timeline, expectStream }) => {
      const page$ = presence(cluster.gossip('ann'), graceMs)
      timeline('   (bc)-', {
        b: () => cluster.gossip('bob').set('status', 'busy'),
        c: () => cluster.gossip('cid').set('status', 'free'),
      })
      timeline('   ------p--------------------------------------', {
        p: () => cluster.network.partition(['ann', 'cid'], ['bob']),
      })
      expectStream(page$, { withinMs: 12_000, label: "Ann's page" }) //
        .toBe('    (bc)--u-------------------g------------------', {
          b: { 'bob:7000': 'busy' },
          c: both,
          u: noBob,
          g: { 'cid:7000': 'free' },
        })
    })
  })
})
