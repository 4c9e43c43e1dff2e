import { NEVER } from 'rxjs'
import { startingKey } from '../../../../src/gossip/core/state/maps/peer-state.js'
import { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'

const startingEntry = (cluster: SimulatedCluster, reader: string, writer: string) =>
  cluster.node(reader).peers.get(cluster.gossip(writer).name)?.entries.get(startingKey)

/** Has `joiner` join through a new seed that then hangs, so that it keeps waiting for the running members. */
const waitingJoiner = () => {
  const cluster = new SimulatedCluster({ options: { pauseToleranceMs: 60_000 } })
  const [, joiner, reader] = ['seed', 'joiner', 'reader'].map((host) => cluster.start(host, { seeds: ['seed'] }))
  cluster.advanceBy(2000)
  cluster.pause('seed')
  const readiness = new Set<boolean | undefined>()
  reader!.members$.subscribe((members) => readiness.add(members.get(joiner!.name)?.isReady))
  return { cluster, readiness }
}

describe("a node's starting entry", () => {
  it('has no TTL while the node waits for members', () => {
    const { cluster, readiness } = waitingJoiner()
    cluster.advanceBy(25_000)
    expect(startingEntry(cluster, 'reader', 'joiner')).toMatchObject({ kind: 'set', deadlineMs: Infinity })
    expect(readiness).toEqual(new Set([false]))
  })

  it('has no TTL if the application delays readiness', () => {
    const cluster = new SimulatedCluster()
    cluster.start('seed', { seeds: ['seed'] })
    cluster.prepare('joiner', { seeds: ['seed'] }).delayReady('work', NEVER)
    cluster.run('joiner')
    cluster.advanceBy(2000)
    expect(startingEntry(cluster, 'seed', 'joiner')).toMatchObject({ kind: 'set', deadlineMs: Infinity })
  })
})
