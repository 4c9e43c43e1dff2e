import type { Json } from '../../../src/gossip/index.js'
import { createMessages } from '../../../src/features/messages/index.js'
import { fileFormat, mapFormat } from '../../../src/features/shared-map/format.js'
import { contentOf, linesOf } from '../../../src/features/shared-map/persistence/file-lines.js'
import { MapReplica } from '../../../src/features/shared-map/replica.js'
import { burialOf, entriesOf, sliceBytes, stringifyEntries } from '../../../src/features/shared-map/table/entries.js'
import { EntryTable } from '../../../src/features/shared-map/table/entry-table.js'
import { SimulatedCluster } from '../../../src/tools/testing/index.js'
import { goldenExamples } from './golden.js'

describe('the shared map format', () => {
  const golden = goldenExamples(mapFormat)

  it('matches the golden marks in a push and a comparison', async () => {
    const { push, request, seen } = golden['marks'] as { push: object; request: Json; seen: Json }
    const cluster = new SimulatedCluster()
    const replica = new MapReplica(cluster.start('a'), 'flags', {})
    const peer = createMessages(cluster.start('b'), { namespace: 'map:flags' })
    cluster.advanceBy(2000)
    await cluster.settle(peer.request('a:7000', 'push', { ...push, to: replica.id }))
    expect(await cluster.settle(peer.request('a:7000', 'compare', request))).toMatchObject({ seen })
  })

  it('matches the golden burial and dated entry', () => {
    const nowMs = Date.UTC(2026, 0, 1, 0, 0, 59)
    const dated = entriesOf([golden['dated entry']], nowMs)![0]!
    expect(dated.isDated).toBe(true)
    expect(JSON.parse(stringifyEntries([dated, burialOf(dated, nowMs)], nowMs))).toEqual([
      golden['dated entry'],
      golden['burial at 2026-01-01'],
    ])
  })
})

describe("a map file's line of marks", () => {
  const line = goldenExamples(fileFormat)['marks at byte 45']

  it('is read and written in the golden format', () => {
    const marks = contentOf(line, 45)!
    expect([...linesOf([].values(), marks, 45)]).toEqual([`${JSON.stringify(line)}\n`])
  })

  it.each([1, 2, 3])('shares a write with the last of %i slices, and records its own position', (count) => {
    const marks = contentOf(line, 45)!
    const value = 'é'.repeat(sliceBytes)
    const entries = Array.from({ length: count }, (_, i) => ({ key: `${i}`, stamp: 1, writerId: 1, value }))
    const chunks = [...linesOf(entries.values(), marks, 45)]
    const lines = chunks.join('').split(/(?<=\n)/)
    const position = 45 + Buffer.byteLength(lines.slice(0, -1).join(''))
    expect([chunks.length, lines.length]).toEqual([count, count + 1])
    expect(contentOf(JSON.parse(lines.at(-1)!), position)).toEqual(marks)
  })

  it('holds no value for a release that reads it as entries', () => {
    const table = new EntryTable()
    const values: unknown[] = []
    table.arrivals$.subscribe(({ entry }) => values.push(entry.value))
    for (const entry of entriesOf(line, 0)!) table.put(entry)
    expect(values).toEqual([undefined])
  })
})
