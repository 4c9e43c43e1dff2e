import * as t from 'io-ts'
import { map, merge, take } from 'rxjs'
import { z } from 'zod'
import type { Schema } from '../../../src/gossip/index.js'
import { SimulatedCluster, withCluster } from '../../../src/tools/testing/index.js'
import { record } from '../../support/virtual-cluster.js'

/** Starts two nodes, and waits until `a` has received a lease that `b` holds. */
const withLease = (schema?: Schema) => {
  const cluster = new SimulatedCluster()
  const a = cluster.start('a', { options: { schema } })
  const b = cluster.start('b', { seeds: ['a'] })
  const expiresAt = cluster.now() + 100_000
  b.set('lease', 'job', expiresAt)
  cluster.runUntilSettled()
  return { cluster, a, b, expiresAt }
}

describe('updates$ initial values', () => {
  test('are emitted synchronously to each subscriber, with isInitial and their expiry time', () => {
    const { a, b, expiresAt } = withLease()
    const updates = record(a.updates$)
    expect(updates).toMatchObject([{ kind: 'set', peer: b.name, value: 'job', previous: undefined, isInitial: true }])
    expect(updates[0]!.expiresAt).toBeCloseTo(expiresAt, -1)
    expect(record(a.updates$)).toEqual(updates)
    expect(record(a.namespace('other').updates$)).toEqual([])
  })

  test.each(['b', 'c'])(
    'include values that a restarted node c receives while joining, but not later ones (seed: %s)',
    (seed) => {
      const cluster = new SimulatedCluster()
      const [b] = cluster.startMany(['b', 'c'], { seeds: [seed] })
      b.set('old', 1)
      cluster.advanceBy(5000)
      const c = cluster.restart('c')
      const updates$ = c.updates$.pipe(map(({ key, isInitial }) => (isInitial ? `initial ${key}` : key)))
      const seen = record(merge(updates$, c.membersKnown$.pipe(map(() => 'known'))))
      cluster.advanceBy(5000)
      cluster.network.partition(['b'])
      b.set('healed', 1)
      cluster.advanceBy(10_000)
      cluster.network.heal()
      cluster.runUntilSettled()
      expect(seen).toEqual(['initial old', 'known', 'healed'])
    },
  )

  test("aren't duplicated for a subscriber that subscribes in the middle of a step", () => {
    const { cluster, a } = withLease()
    const subscriptions = record(a.membership$.pipe(take(1)), () => record(a.updates$, ({ value }) => value))
    cluster.restart('b').set('lease', 'next job')
    cluster.runUntilSettled()
    expect(subscriptions[0]).toEqual(['next job'])
  })

  test('are followed by "expired" if the subscriber\'s own write makes the node notice an overdue value', () => {
    const { cluster, a } = withLease()
    const [expiresAt] = record(a.updates$, (update) => update.expiresAt)
    cluster.advanceBy(expiresAt! - cluster.now() - 10)
    cluster.pause('a') // too short a pause for the node to postpone the expiry
    cluster.advanceBy(20)
    const kinds = record(a.updates$, ({ kind }) => {
      a.set('seen', kind)
      return kind
    })
    expect(kinds).toEqual(['set', 'expired'])
  })
})

describe('updates$', () => {
  test('keeps a failed peer\'s values, and expires them just before its "restarted" event', () =>
    withCluster({ nodes: ['a', 'b'], columnMs: 10_000 }, ({ cluster, timeline, expectStream }) => {
      const { updates$, membership$ } = cluster.gossip('a')
      timeline('                                                s-c-r----', {
        s: () => cluster.gossip('b').set('lease', 'job'),
        c: () => cluster.crash('b'),
        r: () => cluster.restart('b'),
      })
      expectStream(merge(membership$, updates$)).toMatchObject('s-f-(er)-', {
        s: { kind: 'set' },
        f: { kind: 'failed' },
        e: { kind: 'expired', previous: 'job', reason: 'restarted' },
        r: { kind: 'restarted' },
      })
    }))

  test('expires the values of a peer that has left once the peer is forgotten', () => {
    const { cluster, a } = withLease()
    const updates = record(a.updates$)
    cluster.leave('b')
    cluster.advanceBy(62_000)
    expect(updates.slice(1)).toMatchObject([{ kind: 'expired', previous: 'job', reason: 'forgotten' }])
  })

  test('emits one "deleted" when an invalid value replaces a valid one, and no expiry later', () => {
    const { cluster, a, b } = withLease({ lease: t.string })
    const updates = record(a.updates$)
    b.set('lease', 7)
    cluster.advanceBy(100)
    cluster.restart('b')
    cluster.runUntilSettled()
    expect(updates.slice(1)).toMatchObject([{ kind: 'deleted', previous: 'job', reason: 'invalid' }])
  })

  test('emits "deleted" even for a value that the schema decodes to undefined', () => {
    const { cluster, a, b } = withLease({ lease: z.string().transform(() => undefined) })
    const kinds = record(a.updates$, ({ kind }) => kind)
    b.delete('lease')
    cluster.advanceBy(100)
    expect(kinds).toEqual(['set', 'deleted'])
  })
})
