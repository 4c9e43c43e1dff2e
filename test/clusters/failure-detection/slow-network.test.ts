import { observed } from '../support.js'

test('a node detects the crash of its only peer within 35 s, even if the network was very slow before', () => {
  const { cluster, of, violations } = observed({}, { link: { latencyMs: 6000 } })
  cluster.startMany(['a', 'b'])
  cluster.advanceBy(120_000)
  expect(cluster.gossip('a').peers.get('b:7000')?.status).toBe('alive')
  const failuresBefore = of('failed').length
  cluster.crash('b')
  cluster.advanceBy(6000) // the last replies arrive
  cluster.network.setLinks({ latencyMs: 1 })
  expect(cluster.runUntil(() => of('failed').length > failuresBefore, 300_000)).toBeLessThan(35_000)
  expect(violations).toEqual([])
})
