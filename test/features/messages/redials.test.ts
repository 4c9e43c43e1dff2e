import { Subject } from 'rxjs'
import { createMessages } from '../../../src/features/messages/index.js'
import { hostFor } from '../../../src/gossip/for-features.js'
import { SimulatedCluster } from '../../../src/tools/testing/simulated-cluster.js'
import { record } from '../../support/virtual-cluster.js'

/** Starts a stream from `a` to `b`, then makes `b` look as if it had crashed: a firewall rejects all connections. */
const afterFailure = () => {
  const cluster = new SimulatedCluster()
  const [a, b] = cluster.startMany(['a', 'b'])
  const sender = createMessages(a)
  const receiver = createMessages(b)
  const received = record(receiver.of$('news'), ({ value }) => value)
  const prices = new Subject<number>()
  receiver.answerStream('prices', () => prices)
  cluster.advanceBy(3000)
  const errors: unknown[] = []
  sender.stream(b.name, 'prices').subscribe({ error: (error: unknown) => errors.push(error) })
  cluster.advanceBy(1000)
  expect(prices.observed).toBe(true)
  for (const name of ['a', 'b']) cluster.network.blockInbound(name, 'reject')
  cluster.resetConnections('b')
  cluster.advanceBy(15_000)
  expect(errors).toHaveLength(1)
  expect(hostFor(a).knownPeer(b.name)).toMatchObject({ status: 'failed', liveness: { isPortClosed: true } })
  const recover = (): void => {
    cluster.network.heal()
    cluster.runUntil(() => a.peers.get(b.name)?.status === 'alive', 20_000)
    cluster.advanceBy(2000)
  }
  return { cluster, a, send: () => sender.send(b.name, 'news', 1), received, prices, recover }
}

test('a sender stops redialling a crashed peer once it has nothing left to deliver', () => {
  const { cluster, a } = afterFailure()
  // Each failed connection makes the sender suspect the peer.
  const suspect = jest.spyOn(a, 'suspect')
  cluster.advanceBy(10_000)
  expect(suspect).not.toHaveBeenCalled()
})

test('a sender that stopped redialling starts again for a new message', () => {
  const { cluster, a, send, received, recover } = afterFailure()
  const suspect = jest.spyOn(a, 'suspect')
  send()
  cluster.advanceBy(5000)
  expect(suspect.mock.calls.length).toBeGreaterThan(3)
  recover()
  expect(received).toEqual([1])
})

test('a sender that stopped redialling reconnects if the peer recovers', () => {
  const { cluster, send, received, prices, recover } = afterFailure()
  recover()
  expect(prices.observed).toBe(false)
  send()
  cluster.advanceBy(100)
  expect(received).toEqual([1])
})
