import { createMessages } from 'grapevine-rx/messages'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { NEVER } from 'rxjs'
import { PeerClocks } from '../../../src/features/entities/cluster/peer-clocks.js'

test('a change of the members neither repeats the request for a clock, nor ends the wait for it', () => {
  const cluster = new SimulatedCluster()
  const gossip = cluster.start('a')
  const clocks = new PeerClocks(createMessages(gossip), gossip.namespace('entities'))
  const silent = jest.fn(() => NEVER)
  createMessages(cluster.start('b')).answer('time', silent)
  cluster.advanceBy(500)
  const compared = jest.fn()
  clocks.compared$.subscribe(compared)
  clocks.work$.subscribe()

  createMessages(cluster.start('c')).answer('time', () => 0)
  cluster.advanceBy(7900)
  expect(silent).toHaveBeenCalledTimes(1)
  expect(compared).not.toHaveBeenCalled()
  cluster.advanceBy(200)
  expect(compared).toHaveBeenCalled()
})
