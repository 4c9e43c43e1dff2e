import { first, NEVER } from 'rxjs'
import { withCluster } from '../../../../src/tools/testing/index.js'
import { RecordedCluster } from '../recorded-cluster.js'
import { hosts } from '../support.js'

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

test.each([1, 2, 3])("a new node doesn't take another new node's partial copy for a whole one (seed %i)", (seed) => {
  const cluster = new RecordedCluster({}, { seed, encode: true })
  const writer = cluster.add('writer', { seeds: ['writer', 'first'] }).gossip
  const member = cluster.add('member', { seeds: ['writer'] }).gossip
  const renewAll = (): void =>
    hosts(100, 'lease:').forEach((key) => writer.set(key, 'x'.repeat(200), { ttlMs: 60_000 }))
  renewAll()
  cluster.until(() => member.status === 'ready', 20_000)
  cluster.advanceBy(4000)
  for (const to of ['member', 'first', 'second']) cluster.network.setLink('writer', to, { bytesPerSecond: 100_000 })
  const counts: number[] = []
  const start = (name: string, from: readonly string[]) => {
    const { gossip } = cluster.add(name, { seeds: from })
    gossip.membersKnown$.subscribe(() => counts.push(gossip.entries('writer').size))
    return gossip
  }
  // The writer dials the first node, which therefore gets values before any member has replied to it.
  const firstNode = start('first', ['first', 'second'])
  const sent = cluster.recordMessages()
  cluster.until(() => sent.some(({ from, to }) => from === 'writer' && to === 'first'), 10_000, 1)
  renewAll()
  cluster.until(() => firstNode.entries('writer').size > 0, 10_000, 1)
  start('second', ['first', 'member'])
  cluster.until(() => counts.length === 2, 5000)
  expect(counts).toEqual([100, 100])
})
