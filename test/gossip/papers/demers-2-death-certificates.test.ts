import { RecordedCluster } from '../clusters/recorded-cluster.js'

describe('death certificates (Demers et al. 1987, section 2): a deleted value does not come back', () => {
  /**
   * Partitions one node while the writer deletes or expires `k` and then crashes. The partitioned node then reconnects
   * to a node that saw the removal.
   */
  const afterMissing = (end: 'deletion' | 'expiry', tombstoneGraceMs: number) => {
    const cluster = new RecordedCluster({ tombstoneGraceMs })
    const [observer, owner, missed] = cluster.join('observer', 'owner', 'missed')
    for (const key of ['k', 'l']) owner.gossip.set(key, 1)
    cluster.advanceBy(100)
    cluster.network.partition(['missed'])
    // The value expires before a probe can time out. Otherwise, the owner would give the expiry a new version.
    if (end === 'deletion') owner.gossip.delete('k')
    else owner.gossip.set('k', 2, { ttlMs: 100 })
    cluster.advanceBy(10_000)
    cluster.crash('owner')
    cluster.resetConnections('missed')
    cluster.network.heal()
    cluster.advanceBy(10_000)
    expect([missed.valuesOf('owner'), observer.valuesOf('owner')]).toEqual([{ l: 1 }, { l: 1 }])
    return { updates: missed.updatesOf('owner').slice(2), gcVersion: missed.state.peers.get('owner')?.gcVersion }
  }

  it('from a peer that missed its deletion [slow]', () => {
    expect(afterMissing('deletion', 600_000)).toEqual({ updates: ['deleted k@3'], gcVersion: 0 })
  })

  it('when a newer value expires, because its tombstone replaces the older value', () => {
    expect(afterMissing('expiry', 600_000)).toEqual({ updates: ['expired k@3'], gcVersion: 0 })
  })

  it('from a peer that was away until the tombstone was garbage-collected', () => {
    expect(afterMissing('deletion', 1000)).toEqual({ updates: ['deleted k@3'], gcVersion: 3 })
  })
})
