import { timer } from 'rxjs'
import { Ring } from '../../../../src/gossip/core/state/peers/ring.js'
import type { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'
import { publishing } from './publishing.js'

describe.each<[string, (cluster: SimulatedCluster, name: string) => unknown]>([
  ['hangs', (cluster, name) => cluster.pause(name)],
  ['crashes', (cluster, name) => cluster.crash(name)],
  ['leaves', (cluster, name) => cluster.leave(name)],
])('when the collector %s,', (_, fault) => {
  test.each([
    ['leases', 3000],
    ['values without a TTL', undefined],
  ])('%s keep flowing through the next collector', (_, ttlMs) => {
    const { cluster, names, collectors, observe } = publishing({ nodes: 12, ttlMs })
    const [collector = ''] = collectors.values()
    collectors.clear()
    fault(cluster, collector)
    const seen = observe(
      6000,
      names.filter((name) => name !== collector),
    )
    expect(seen.expiries).toBe(0)
    expect(seen.maxDelayMs).toBeLessThan(600)
    expect(seen.messagesPerSecond).toBeLessThan(40) // without batching, it would be 55
  })
})

test('a writer pushes its last rewrite directly to readers after three unresponsive collectors time out', () => {
  const { cluster, names, load } = publishing({ nodes: 12, tuning: { roundIntervalMs: 60_000 } })
  const { collectors } = new Ring(
    'n0',
    names.slice(1).map((name) => ({ name })),
  )
  const [writer = '', ...readers] = names.filter((name) => !collectors.includes(name))
  const readValues = () => new Set(readers.map((name) => cluster.gossip(name).value(writer, 'load:0')))
  load.unsubscribe()
  cluster.advanceBy(200)
  for (const name of collectors) cluster.pause(name)
  cluster.gossip(writer).set('load:0', 'last')
  cluster.advanceBy(3 * (80 + 250) - 1)
  expect(readValues()).not.toContain('last')
  cluster.advanceBy(100) // the timeouts also allow for a few round trips
  expect(readValues()).toEqual(new Set(['last']))
})

// How late a block makes the node's next timer depends on when its heartbeat was due.
test.each([0, 50, 500, 950])(
  "a worker that renews its lease between blocking tasks doesn't lose it when the collector hangs (phase: %i ms)",
  (phaseMs) => {
    const { cluster, collectors } = publishing({ nodes: 8, tuning: { roundIntervalMs: 60_000 } })
    cluster.advanceBy(phaseMs)
    const [worker = '', gateway = ''] = collectors.keys()
    const kinds = new Set<string>()
    cluster.gossip(gateway).updates$.subscribe(({ kind }) => kinds.add(kind))
    for (let step = 0; step < 6; step++) {
      if (step === 2) cluster.pause(collectors.get(worker)!)
      cluster.gossip(worker).set('lease', step, { ttlMs: 3000 })
      cluster.advanceBy(20)
      cluster.pause(worker)
      expect(cluster.gossip(gateway).value(worker, 'lease')).toBe(step)
      cluster.advanceBy(1400)
      cluster.resume(worker)
    }
    expect(kinds).toEqual(new Set(['set']))
  },
)

describe('when values are left to expire instead of being renewed,', () => {
  const banning = (ttlMs: number) => {
    const scene = publishing({ nodes: 10, writers: 0 })
    const { cluster } = scene
    timer(0, 200, cluster.scheduler).subscribe((i) =>
      cluster.gossip(`n${i % 10}`).set(`ban:${i}`, cluster.now(), { ttlMs }),
    )
    cluster.advanceBy(6000)
    return scene
  }

  test('nodes send less than three times as many messages as they do for long-lived values', () => {
    const ending = banning(3000).observe(4000)
    expect(ending.expiries).toBe(20 * 9)
    expect(ending.messagesPerSecond).toBeLessThan(3 * banning(3_600_000).observe(4000).messagesPerSecond)
  })

  test('readers still ask the writer about a lease whose first renewal is overdue', () => {
    const { cluster } = banning(3000)
    const askers = new Set<string>()
    cluster.gossip('n0').set('lease', 'mine', { ttlMs: 3000 })
    cluster.advanceBy(1000)
    cluster.pause('n0')
    cluster.network.tap((message, from, to) => {
      const isQuestion = message.type === 'digest' && !message.complete && message.declined === undefined
      if (isQuestion && to.host === 'n0') askers.add(from.host)
    })
    cluster.advanceBy(1900)
    expect(askers.size).toBe(9)
  })
})
