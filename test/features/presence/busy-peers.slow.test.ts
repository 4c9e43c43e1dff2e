import { createPresence, type Presence } from 'grapevine-rx/presence'
import { seededRandom, SimulatedCluster } from 'grapevine-rx/testing'
import { filter, map, timer } from 'rxjs'
import { idsOf, record } from './support.js'

const graceMs = 5000

/** Makes the `busy` host continually rewrite 150 unrelated values, at 150 kB/s. */
const startLoad = (cluster: SimulatedCluster) => {
  const busy = cluster.gossip('busy')
  return timer(0, 100, cluster.time('busy')).subscribe((turn) => {
    for (let i = 0; i < 15; i++) busy.set(`price:${(turn * 15 + i) % 150}`, String(turn).padEnd(980))
  })
}

const idsThat = (kind: 'joined' | 'left', presence: Presence): string[] =>
  record(
    presence.changes$('room').pipe(
      filter((change) => change.kind === kind),
      map(({ id }) => id),
    ),
  )

describe.each([1, 2, 3])(
  'if a failed peer recovers within graceMs while its writes saturate its links (seed %i),',
  (seed) => {
    const start = () => {
      const cluster = new SimulatedCluster({ seed, link: { bytesPerSecond: 100_000, latencyMs: 2 } })
      const [reader, , busy] = cluster.startMany(['reader', 'other', 'busy'])
      const atReader = createPresence(reader, { graceMs })
      const atBusy = createPresence(busy, { graceMs })
      atBusy.track('room', 'ada', {})
      const bob = atBusy.track('room', 'bob', {})
      cluster.advanceBy(5000)
      const random = seededRandom(seed)
      const load = timer(0, 50, cluster.time('busy')).subscribe((turn) => {
        for (let i = 0; i < 15; i++) busy.set(`gauge:${Math.floor(random() * 400)}`, String(turn).padEnd(470))
      })
      cluster.advanceBy(4000)
      const left = idsThat('left', atReader)
      const runUntilStatus = (status: string): void =>
        expect(cluster.runUntil(() => reader.peers.get(busy.name)?.status === status, 20_000, 10)).toBeDefined()
      cluster.pause('busy')
      runUntilStatus('failed')
      cluster.advanceBy(500)
      cluster.resume('busy')
      runUntilStatus('alive')
      return { cluster, bob, load, left, runUntilStatus }
    }

    test('its users stay listed until the peer removes one', () => {
      const { cluster, bob, load, left } = start()
      cluster.advanceBy(graceMs + 2000)
      expect(left).toEqual([])
      bob.unsubscribe()
      load.unsubscribe()
      cluster.advanceBy(graceMs + 5000)
      expect(left).toEqual(['bob'])
    })

    test('its users get a fresh grace period if it fails again', () => {
      const { cluster, left, runUntilStatus } = start()
      cluster.crash('busy')
      runUntilStatus('failed')
      cluster.advanceBy(graceMs - 100)
      expect(left).toEqual([])
      cluster.advanceBy(200)
      expect(left).toEqual(['ada', 'bob'])
    })
  },
)

// A short `tombstoneGraceMs` simulates a ten-minute absence.
describe('when a resync with a busy peer is slow, the node', () => {
  const isolateReader = (cluster: SimulatedCluster): void => {
    cluster.network.partition(['reader'])
    cluster.resetConnections('reader')
  }

  test("doesn't bring back users who left while it was partitioned", () => {
    const cluster = new SimulatedCluster({ seed: 3, options: { tuning: { tombstoneGraceMs: 5000 } } })
    const [, busy, reader] = cluster.startMany(['seed', 'busy', 'reader'])
    const atBusy = createPresence(busy, { graceMs })
    const atReader = createPresence(reader, { graceMs })
    const bob = atBusy.track('room', 'bob', {})
    atBusy.track('room', 'ada', {})
    cluster.advanceBy(5000)
    startLoad(cluster)
    isolateReader(cluster)
    bob.unsubscribe()
    cluster.advanceBy(20_000)
    const joined = idsThat('joined', atReader)
    expect(joined).toEqual([])

    cluster.network.heal()
    for (const from of ['seed', 'busy']) cluster.network.setLink(from, 'reader', { bytesPerSecond: 60_000 })
    cluster.advanceBy(60_000)
    expect([joined, idsOf(atReader.list('room'))]).toEqual([['ada'], ['ada']])
  })

  test.each([2, 4, 5])("eventually lists the peer's users, even if it has to resync twice (seed %i)", (seed) => {
    const cluster = new SimulatedCluster({ seed, options: { tuning: { tombstoneGraceMs: 8000 } } })
    const [busy, reader] = cluster.startMany(['busy', 'reader'])
    const atBusy = createPresence(busy, { graceMs })
    const atReader = createPresence(reader, { graceMs })
    for (let i = 0; i < 200; i++) busy.set(`doc:${i}`, 'x'.repeat(980))
    atBusy.track('room', 'ada', {})
    cluster.advanceBy(5000)
    const load = startLoad(cluster)
    const tombstones = timer(0, 1000, cluster.time('busy')).subscribe((turn) => {
      busy.set(`job:${turn}`, 1)
      busy.delete(`job:${turn}`)
    })
    load.add(tombstones)
    isolateReader(cluster)
    cluster.advanceBy(20_000)

    cluster.network.heal()
    cluster.network.setLink('busy', 'reader', { bytesPerSecond: 60_000 })
    cluster.advanceBy(18_000)
    cluster.network.setLink('busy', 'reader', { bytesPerSecond: 10_000 })
    cluster.advanceBy(27_000)
    load.unsubscribe()
    cluster.network.setLink('busy', 'reader', undefined)
    cluster.advanceBy(30_000)
    expect(idsOf(atReader.list('room'))).toEqual(['ada'])
  })
})
