import { type Observable, Subject } from 'rxjs'
import { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'
import { hosts } from '../support.js'

describe.each([{ maxKeysPerPeer: 100 }, { maxStateBytes: 100_000 }])("a starting peer over a reader's %j", (limits) => {
  const overLimit = (work$?: Observable<void>) => {
    const cluster = new SimulatedCluster()
    const reader = cluster.start('reader', { seeds: ['reader'], options: { limits } })
    const writer = cluster.prepare('writer', { seeds: ['reader'] })
    if (work$ !== undefined) writer.delayReady('work', work$)
    cluster.run('writer')
    reader.diagnostics$.subscribe()
    cluster.advanceBy(500)
    for (const key of hosts(200, 'k')) writer.set(key, 'x'.repeat(1000))
    return { cluster, reader, writer }
  }

  it('is seen as ready once it has started', () => {
    const { cluster, reader, writer } = overLimit()
    const owners = (node: typeof reader) => hosts(20, 'job').map((key) => node.owner(key))
    cluster.runUntil(() => writer.status === 'ready' && reader.status === 'ready', 10_000, 10)
    cluster.advanceBy(1000)
    expect(reader.members.get(writer.name)?.isReady).toBe(true)
    expect(owners(reader)).toEqual(owners(writer))
  })

  it("isn't seen as ready until its startup work is done", () => {
    const work = new Subject<void>()
    const { cluster, reader, writer } = overLimit(work)
    cluster.advanceBy(40_000)
    expect(reader.members.get(writer.name)?.isReady).toBe(false)
    work.complete()
    cluster.advanceBy(1000)
    expect(reader.members.get(writer.name)?.isReady).toBe(true)
  })
})
