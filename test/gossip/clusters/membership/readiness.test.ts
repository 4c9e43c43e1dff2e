import { first, NEVER } from 'rxjs'
import { withCluster } from '../../../../src/tools/testing/index.js'
import { RecordedCluster } from '../recorded-cluster.js'

const seeds = ['seed']

describe('in a cluster with one fixed seed', () => {
  test('a joiner reports `not-ready` while it waits for a hung seed', () => {
    const cluster = new RecordedCluster({ pauseToleranceMs: 30_000 })
    cluster.add('seed', { seeds })
    const joiner = cluster.add('joiner', { seeds })
    cluster.advanceBy(500)
    cluster.pause('seed')
    cluster.advanceBy(15_000)
    expect(joiner.reported('not-ready').map(({ message }) => message)).toEqual([
      expect.stringMatching(/running members/),
    ])
    cluster.resume('seed')
    cluster.until(() => joiner.gossip.status === 'ready', 5000)
  })

  test("the seed doesn't report `not-ready` just because its rounds are long", () => {
    const cluster = new RecordedCluster({ roundIntervalMs: 10_000, heartbeatIntervalMs: 10_000 })
    const seed = cluster.add('seed', { seeds })
    expect(cluster.until(() => seed.gossip.status === 'ready', 60_000)).toBe(30_000)
    expect(seed.reported('not-ready')).toEqual([])
  })

  test('peers see a node as starting until it knows the members, even if its startup work ends earlier', () => {
    const cluster = new RecordedCluster()
    const seed = cluster.add('seed', { seeds })
    const joiner = cluster.prepare('joiner', { seeds })
    joiner.delayReady('join', joiner.status$.pipe(first((status) => status === 'starting')))
    cluster.run('joiner')
    const isReady = () => seed.gossip.peers.get(joiner.name)?.isReady
    cluster.advanceBy(2900)
    expect([joiner.status, isReady()]).toEqual(['starting', false])
    cluster.advanceBy(1200)
    expect([joiner.status, isReady()]).toEqual(['ready', true])
  })

  test('`delayReady` is rejected after the start, even while the seed waits for the members', () => {
    const { gossip } = new RecordedCluster().add('seed', { seeds })
    expect(() => gossip.delayReady('late', NEVER)).toThrow(/too late/)
  })

  test('a marble test starts with nodes that are ready and see each other as ready', () =>
    withCluster({ nodes: ['a', 'b'], options: { seeds: ['a:7000'] }, columnMs: 1000 }, ({ cluster }) => {
      const members = cluster.names.flatMap((name) => [...cluster.gossip(name).members.values()])
      expect(members.map(({ isReady }) => isReady)).toEqual([true, true, true, true])
    }))
})
