import { withCluster } from 'grapevine-rx/testing'
import { officeSchema, presence } from '../../../../examples/testing/presence.js'

// The worked example: a service that reacts to `updates$` and `failures$`, through a partition, in virtual time.
// One column is a second. Ann's, Bob's and Cid's nodes are one cluster; the page is Ann's.
const office = { nodes: ['ann', 'bob', 'cid'], columnMs: 1000, options: { schema: officeSchema } }
const graceMs = 20_000

const both = { 'bob:7000': 'busy', 'cid:7000': 'free' }
const noBob = { 'bob:7000': 'unreachable', 'cid:7000': 'free' }

describe('presence', () => {
  test('shows the values of peers, and their departure', () => {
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

  test('a peer is unreachable during a short partition, and returns with its values', () => {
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

  test('a long partition removes a peer after the grace period [slow]', () => {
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
