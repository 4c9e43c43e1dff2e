import { Format, versionOf } from '../../../src/gossip/node/contract/format.js'
import { SimulatedCluster } from '../../../src/tools/testing/index.js'

const format = new Format('notes', 1)
const unreadable = { subject: 'the note of b', version: 2, consequence: 'this node hides it', peer: 'b' }

describe('data in an unreadable format', () => {
  it.each([
    [{ format: 2 }, 'uses version 2 of the "notes" format, but this release reads only version 1'],
    [
      { format: 1 },
      `claims to be version 1 of the "notes" format, but does not match this release's definition of that version`,
    ],
    [null, 'is damaged or uses an unspecified version of the "notes" format, but this release reads only version 1'],
  ])('is explained in terms of its format version: %j', (json, problem) => {
    expect(format.explain({ ...unreadable, version: versionOf(json) })).toBe(
      `the note of b ${problem}, so this node hides it; run a release that can read it`,
    )
  })

  it('is reported as an error, at most once a minute per problem', () => {
    const cluster = new SimulatedCluster()
    const gossip = cluster.start('a')
    const reports: unknown[] = []
    gossip.diagnostics$.subscribe(({ kind, severity, peer }) => reports.push([kind, severity, peer]))
    const find = (peer: string): void =>
      gossip.namespace('notes').report(format.diagnose({ ...unreadable, subject: `the note of ${peer}`, peer }))
    for (const peer of ['b', 'b', 'c']) find(peer)
    cluster.advanceBy(60_000)
    find('b')
    expect(reports).toEqual(['b', 'c', 'b'].map((peer) => ['unknown-format', 'error', peer]))
  })
})
