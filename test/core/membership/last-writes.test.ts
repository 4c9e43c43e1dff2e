import { merge } from 'rxjs'
import { SimulatedCluster } from '../../../src/testing/index.js'

test('the writes in a goodbye arrive before the peer is reported as left', () => {
  const cluster = new SimulatedCluster()
  cluster.startMany(['a', 'b'])
  cluster.advanceBy(5000)
  const { updates$, membership$ } = cluster.gossip('a')
  const kinds: string[] = []
  merge(updates$, membership$).subscribe(({ kind }) => kinds.push(kind))

  cluster.gossip('b').set('state', 'draining')
  cluster.leave('b')
  cluster.advanceBy(5000)

  expect(kinds).toEqual(['set', 'left'])
})
