import { createPresence } from 'grapevine-rx/presence'
import { createSharedMap } from 'grapevine-rx/shared-map'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { RecordedCluster } from './recorded-cluster.js'

test('a node rebuilds `members` only after a change', () => {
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

test('a shared map publishes its messaging endpoint, but not its topics', () => {
  const gossip = new SimulatedCluster().start('a')
  createSharedMap(gossip, 'flags')
  expect([...gossip.namespace('messages:map:flags').entries(gossip.name).keys()]).toEqual(['endpoint'])
})

test('exchange$ and isCurrent$ for the same peer run their exchanges one after the other', () => {
  const cluster = new RecordedCluster({ roundJitterMs: 0 })
  const [ada] = cluster.join('ada', 'bob')
  cluster.advanceBy(500) // halfway between two rounds
  const sent = cluster.recordMessages()
  const namespace = ada.gossip.namespace('test')
  namespace.exchange$('bob').subscribe()
  namespace.isCurrent$('bob').subscribe()
  cluster.advanceBy(30)
  expect(sent.map(({ message }) => message.type)).toEqual(['digest', 'reply', 'digest', 'reply'])
})

test('a new node can contact more peers than its concurrent dial limit, even if some of them hang [slow]', async () => {
  const cluster = new SimulatedCluster({ link: { latencyMs: 1 } })
  cluster.network.connectionLimits.maxOutboundConnections = 128 // allows dialling 64 unknown addresses at a time
  const names = Array.from({ length: 70 }, (_, i) => `p${i}`)
  cluster.startMany(names)
  cluster.runUntilSettled()
  const warnings: string[] = []
  const join = (name: string) => {
    const gossip = cluster.start(name)
    gossip.diagnostics$.subscribe(({ severity, message }) => severity !== 'info' && warnings.push(message))
    return gossip
  }

  const startMs = cluster.now()
  await cluster.settle(createPresence(join('with-presence')).ready())
  expect(cluster.now() - startMs).toBeLessThan(1000)

  const gossip = join('with-exchanges')
  await cluster.settle(gossip.ready())
  for (const name of names.slice(0, 35)) cluster.pause(name)
  const greeted = new Set<string>()
  for (const name of names) {
    const exchange$ = gossip.namespace('test').exchange$(cluster.gossip(name).name)
    exchange$.subscribe({ complete: () => greeted.add(name) })
  }
  cluster.advanceBy(1500)
  expect(greeted).toEqual(new Set(names.slice(35)))
  expect(warnings).toEqual([])
})
