import { createSharedMap } from 'grapevine-rx/shared-map'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { RecordedCluster } from './recorded-cluster.js'

test('a node builds its member list again only after a change', () => {
  const cluster = new SimulatedCluster()
  const gossip = cluster.start('a')
  cluster.advanceBy(100)
  const { members } = gossip
  cluster.advanceBy(100)
  expect(gossip.members).toBe(members)
  cluster.start('b')
  cluster.advanceBy(500)
  expect([members.size, gossip.members.size]).toEqual([1, 2])
})

test('a feature publishes its endpoint, and none of its topics', () => {
  const gossip = new SimulatedCluster().start('a')
  createSharedMap(gossip, 'flags')
  expect([...gossip.namespace('messages:map:flags').entries(gossip.name).keys()]).toEqual(['endpoint'])
})

test('a requested exchange begins after the reply to a catch-up with the same peer', () => {
  const cluster = new RecordedCluster()
  const [ada] = cluster.join('ada', 'bob')
  const sent = cluster.recordMessages()
  const namespace = ada.gossip.namespace('test')
  namespace.exchange$('bob').subscribe()
  namespace.isCurrent$('bob').subscribe()
  cluster.advanceBy(30)
  expect(sent.map(({ message }) => message.type)).toEqual(['digest', 'reply', 'digest', 'reply'])
})
