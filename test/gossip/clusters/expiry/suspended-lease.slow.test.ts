import { SimulatedCluster } from '../../../../src/tools/testing/index.js'

/** Suspends the machine that owns a lease: the node is paused and disconnected, and its monotonic clock stops. */
const suspended = (forMs: number) => {
  const cluster = new SimulatedCluster({ seed: 12 })
  const [a, b, owner] = cluster.startMany(['a', 'b', 'owner'])
  cluster.advanceBy(10_000)
  owner.set('lease', 'mine', { ttlMs: 30_000 })
  cluster.advanceBy(2000)
  cluster.pause('owner')
  cluster.time('owner').drift(1e-9)
  cluster.network.partition(['owner'])
  cluster.advanceBy(forMs)
  cluster.time('owner').drift(1)
  return { cluster, a, b, owner }
}

it.each([60_000, 7_200_000])(
  'if a lease expires while its writer is suspended for %p ms, all nodes drop it, including the writer',
  (forMs) => {
    const { cluster, a, owner } = suspended(forMs)
    expect(owner.get('lease')).toBeUndefined() // checked before the node has resumed
    const updates: string[] = []
    a.updates$.subscribe(({ kind, key }) => updates.push(`${kind} ${key}`))
    cluster.network.heal()
    cluster.resume('owner')
    const late = cluster.start('late', { seeds: ['owner'] })
    cluster.advanceBy(5000)
    for (const node of [a, late]) expect(node.value('owner:7000', 'lease')).toBeUndefined()
    expect([owner.get('lease'), updates]).toEqual([undefined, []])
  },
)

it('if a lease is still valid when its suspended writer resumes, it expires on time on all nodes', () => {
  const { cluster, a, owner } = suspended(20_000)
  cluster.network.heal()
  cluster.resume('owner')
  cluster.advanceBy(5000)
  expect([owner.get('lease'), a.value('owner:7000', 'lease')]).toEqual(['mine', 'mine'])
  cluster.advanceBy(4000)
  expect([owner.get('lease'), a.value('owner:7000', 'lease')]).toEqual([undefined, undefined])
})
