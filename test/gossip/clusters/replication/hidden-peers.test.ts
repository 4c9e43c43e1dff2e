import { delta, row, set } from '../../core/support/make.js'
import { record } from '../../../support/virtual-cluster.js'
import { RecordedCluster } from '../recorded-cluster.js'
import { hosts } from '../support.js'

test("when a hidden peer recovers, all its values appear together, so a draining peer doesn't look ready", () => {
  const a = new RecordedCluster().add('a')
  const entries = [...hosts(1000, 'k').map((key, i) => set(i + 1, key)), set(1001, '\0draining', true)]
  a.tell(delta({ status: 'failed', entries }))
  a.replyTo([row({ heartbeat: 100, maxVersion: 1001 })])
  expect(a.gossip.peers.get('p')).toMatchObject({ isReady: false, isDraining: true })
})

test('an observer emits the values of a peer that had failed before it started', () => {
  const cluster = new RecordedCluster()
  const [, , worker] = cluster.join('seed', 'other', 'worker')
  worker.gossip.set('state', 'idle')
  cluster.advanceBy(1000)
  cluster.pause('worker')
  cluster.advanceBy(10_000)
  const observer = cluster.add('observer', { options: { observer: true } })
  cluster.advanceBy(1000)
  expect(observer.updates).toMatchObject([{ key: 'state', value: 'idle', isInitial: true }])
  cluster.resume('worker')
  worker.gossip.set('state', 'busy')
  cluster.advanceBy(3000)
  expect(observer.updates.slice(1)).toMatchObject([{ value: 'busy', previous: 'idle' }])
})

test('no writes are lost if a hidden peer recovers and leaves while its values are still being emitted', () => {
  const cluster = new RecordedCluster()
  const a = cluster.add('a')
  a.tell(delta({ status: 'failed', entries: hosts(1001, 'k').map((key, i) => set(i + 1, key)) }))
  a.tell(delta({ heartbeat: 100, fromVersion: 1001, entries: [set(1002, 'pushed')] }))
  a.tell(delta({ heartbeat: 101, status: 'left', fromVersion: 1002, entries: [set(1003, 'last')] }))
  cluster.advanceBy(10)
  expect(a.updatesOf('p').slice(1001)).toEqual(['set pushed@1002', 'set last@1003'])
})

test("family$ and values$ emit all of a hidden peer's values synchronously when it recovers", () => {
  const a = new RecordedCluster().add('a')
  a.tell(delta({ status: 'failed', entries: hosts(1001, 'k:').map((key, i) => set(i + 1, key)) }))
  const ofFamily = record(a.gossip.family$('k:*'), ({ size }) => size)
  const ofKey = record(a.gossip.values$('k:1000'), ({ size }) => size)
  a.tell(delta({ heartbeat: 100, fromVersion: 1001 }))
  expect({ ofFamily, ofKey }).toEqual({ ofFamily: [0, 1001], ofKey: [0, 1] })
})
