import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { SimulatedCluster } from '../../../../src/tools/testing/index.js'
import { differences } from '../../../../src/tools/testing/views.js'
import type { Node } from '../support.js'

setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc') as () => void

const usedMegabytes = (): number => {
  collectGarbage()
  collectGarbage() // frees the buffers that the first collection found
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  return (heapUsed + arrayBuffers) / 1e6
}

/**
 * Simulates visitors that each get a key and stay for five seconds. Returns a function that runs the simulation for a
 * given number of seconds.
 */
const visitorsOf = (cluster: SimulatedCluster, node: Node, perSecond: number, expires: (visit: number) => boolean) => {
  let visit = 0
  return (seconds: number): void => {
    for (let step = 0; step < 10 * seconds; step++) {
      for (const end = visit + perSecond / 10; visit < end; visit++) {
        node.set(`visit-${visit}`, visit, expires(visit) ? { ttlMs: 5000 } : undefined)
        const ending = visit - 5 * perSecond
        if (ending >= 0 && !expires(ending)) node.delete(`visit-${ending}`)
      }
      cluster.advanceBy(100)
    }
  }
}

describe('short-lived keys', () => {
  it.each(['are deleted', 'expire'])("don't exhaust a key limit sized for the live keys when they %s", (ending) => {
    const cluster = new SimulatedCluster({ options: { limits: { maxKeysPerPeer: 123 } } }) // the writer's share is 110 keys
    const [a, b] = cluster.startMany(['a', 'b', 'c'])
    const problems: string[] = []
    b.diagnostics$.subscribe(({ message }) => problems.push(message))
    visitorsOf(cluster, a, 20, () => ending === 'expire')(60)
    cluster.advanceBy(50) // values expire slightly later on peers, because of latency
    expect(b.entries(a.name)).toEqual(a.entries(a.name))
    expect(b.entries(a.name).size).toBeGreaterThan(90)
    expect(problems).toEqual([])
  })

  const minutes = Number(process.env.CHURN_MINUTES ?? 3)

  it(
    `use constant memory at 1,000 per second for ${minutes} minutes, and don't reappear after a partition`,
    () => {
      const cluster = new SimulatedCluster({ link: { latencyMs: 2, jitterMs: 2 } })
      const [a, ...readers] = cluster.startMany(['a', 'b', 'c'])
      const returned: string[] = []
      for (const reader of readers) {
        let newest = -1
        reader.updates$.subscribe(({ kind, key, value }) => {
          if (kind !== 'set') return
          if (Number(value) <= newest) returned.push(key)
          newest = Number(value)
        })
      }
      const run = visitorsOf(cluster, a, 1000, (visit) => visit % 2 === 0)
      const megabytes: number[] = []
      for (let minute = 0; minute < minutes; minute++) {
        run(20)
        const away = minute % 2 === 0 ? 'b' : 'c'
        cluster.network.partition([away])
        run(25)
        expect(cluster.node(away).peers.get(a.name)?.maxVersion).toBeLessThan(cluster.node('a').own.gcVersion)
        cluster.network.heal()
        run(15)
        const { entries } = cluster.node('a').own
        expect(entries.size).toBeLessThan(5000 + 12_000) // current visitors, plus tombstones from ten rounds and one heartbeat interval
        for (const reader of readers) expect(Math.abs(reader.entries(a.name).size - 5000)).toBeLessThan(200)
        megabytes.push(usedMegabytes())
      }
      cluster.advanceBy(6000)
      expect([differences(cluster), returned]).toEqual([[], []])
      // Only count increases, because Jest may free an earlier test file's memory at any time.
      const rises = megabytes.map((used, minute) => used - Math.min(...megabytes.slice(0, minute + 1)))
      expect(Math.max(...rises)).toBeLessThan(8)
      if (process.env.CHURN_MINUTES) console.log(`MB after each minute: ${megabytes.map(Math.round).join(' ')}`)
    },
    minutes * 60_000,
  )
})

test('the default limits allow 100,000 keys on each of three nodes, and a fourth node replicates them all', () => {
  const cluster = new SimulatedCluster()
  const writers = cluster.startMany(['a', 'b', 'c'])
  cluster.advanceBy(3000)
  const value = 'x'.repeat(250)
  for (const writer of writers) for (let i = 0; i < 100_000; i++) writer.set(`socket-${i}`, value)
  const nodes = [...writers, cluster.start('late')]
  const isComplete = (): boolean =>
    cluster.names.every((host) =>
      writers.every(({ name }) => cluster.node(host).peers.stateOf(name)?.entries.valueCount === 100_000),
    )
  expect(cluster.runUntil(isComplete, 30_000, 500)).toBeDefined()
  expect(nodes.map((node) => node.value('a:7000', 'socket-99999'))).toEqual([value, value, value, value])
})
