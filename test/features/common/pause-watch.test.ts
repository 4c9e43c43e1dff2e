import { PauseWatch } from '../../../src/features/common/pause-watch.js'
import { SimulatedCluster } from '../../../src/tools/testing/simulated-cluster.js'
import { record } from '../../support/virtual-cluster.js'

const watchedNode = () => {
  const cluster = new SimulatedCluster()
  const [gossip] = cluster.startMany(['a'])
  cluster.advanceBy(10_000)
  const block = (ms: number): void => {
    cluster.pause('a')
    cluster.advanceBy(ms)
  }
  return { cluster, block, first: new PauseWatch(gossip), second: new PauseWatch(gossip) }
}

test('every PauseWatch on a node reports a pause once, whichever of them notices it', () => {
  const { cluster, block, first, second } = watchedNode()
  const pauses = [record(first.pauses$), record(second.pauses$)]
  block(3000)
  second.check()
  expect(pauses.map(({ length }) => length)).toEqual([1, 1])
  cluster.resume('a')
  cluster.advanceBy(3000)
  expect(pauses.map(({ length }) => length)).toEqual([1, 1])
})

test("a PauseWatch reports a pause when it's checked from an earlier watch's subscriber", () => {
  const { block, first, second } = watchedNode()
  const events: string[] = []
  first.pauses$.subscribe(() => {
    second.check()
    events.push('checked')
  })
  second.pauses$.subscribe(() => events.push('paused'))
  block(3000)
  first.check()
  expect(events).toEqual(['paused', 'checked'])
})

test("a long loop that keeps checking one PauseWatch doesn't hide itself from another", () => {
  const { block, first, second } = watchedNode()
  const pauses = record(second.pauses$)
  for (let i = 0; i < 50; i++) {
    block(100)
    first.check()
  }
  expect(pauses).toHaveLength(1)
})

test("a PauseWatch doesn't report a pause that ended before it had a subscriber", () => {
  const { cluster, block, first, second } = watchedNode()
  const earlier = record(first.pauses$)
  block(3000)
  const later = record(second.pauses$)
  cluster.resume('a')
  cluster.advanceBy(3000)
  expect([earlier.length, later.length]).toEqual([1, 0])
})

test("a PauseWatch doesn't report the time without subscribers as a pause", () => {
  const { cluster, first, second } = watchedNode()
  first.pauses$.subscribe().unsubscribe()
  for (let i = 0; i < 7; i++) {
    cluster.advanceBy(500)
    first.check()
  }
  const pauses = record(second.pauses$)
  cluster.advanceBy(5000)
  expect(pauses).toEqual([])
})
