import fc from 'fast-check'
import { clusterFeed, type ClusterFeedMessage } from 'grapevine-rx'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { applyMessage, emptyState } from '../../src/integrations/angular/feed-state.js'

test('a feed gives a browser the state of its server after any writes, expiries, restarts and forgotten members', () => {
  const kinds = ['set', 'set', 'expire', 'delete', 'hidden', 'restart', 'crash'] as const
  const step = fc.tuple(
    fc.constantFrom(...kinds),
    fc.constantFrom('a', 'b'),
    fc.constantFrom('x', '__proto__'),
    fc.constantFrom(0, 40, 300, 12_000),
  )
  const property = fc.property(fc.array(step, { maxLength: 12, minLength: 6 }), (steps) => {
    const cluster = new SimulatedCluster({ options: { tuning: { failedGraceMs: 5000 } } })
    const [a] = cluster.startMany(['a', 'b'])
    let state = emptyState
    clusterFeed(a, { keys: 'all' }).subscribe((message) => {
      state = applyMessage(state, JSON.parse(JSON.stringify(message)) as ClusterFeedMessage)
    })
    for (const [i, [kind, name, key, waitMs]] of steps.entries()) {
      const node = cluster.names.includes(name) ? cluster.gossip(name) : cluster.restart(name)
      if (kind === 'set' || kind === 'expire') node.set(key, i, { ttlMs: kind === 'set' ? undefined : 200 })
      else if (kind === 'delete') node.delete(key)
      else if (kind === 'hidden') node.namespace('library').set(key, i)
      else if (name === 'b') cluster[kind](name)
      cluster.advanceBy(waitMs)
    }
    cluster.advanceBy(20_500)
    const { members, values } = state
    expect([...members.values()]).toMatchObject(
      [...a.members.values()].map(({ name, zone, status }) => ({ name, zone, status })),
    )
    for (const name of ['a:7000', 'b:7000']) expect(new Map(values.get(name))).toEqual(a.entries(name))
  })
  fc.assert(property, { numRuns: 40 })
})
