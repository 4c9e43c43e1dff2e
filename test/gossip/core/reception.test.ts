// RxJS subscribes to `merge`'s arguments from left to right. These tests check that the protocol doesn't depend on that
// order.
import type * as Rx from 'rxjs'
import { RecordedCluster } from '../clusters/recorded-cluster.js'

type Order = <T>(sources: readonly T[]) => readonly T[]

const orders: Record<string, Order> = {
  'as written': (sources) => sources,
  reversed: (sources) => sources.toReversed(),
  rotated: (sources) => [...sources.slice(1), ...sources.slice(0, 1)],
}
let mockOrder: Order = (sources) => sources

jest.mock('rxjs', () => {
  const rx = jest.requireActual<typeof Rx>('rxjs')
  return { ...rx, merge: (...sources: Rx.ObservableInput<unknown>[]) => rx.merge(...mockOrder(sources)) }
})

describe.each(Object.entries(orders))("with merge()'s arguments %s,", (_, order) => {
  beforeEach(() => {
    mockOrder = order
  })

  it('a reply is merged before its outcome is emitted, so one digest completes all requested exchanges', () => {
    const cluster = new RecordedCluster({ roundJitterMs: 0 })
    const [ada] = cluster.join('ada', 'bob')
    cluster.advanceBy(500) // halfway between two rounds
    const complete = jest.fn()
    const sent = cluster.recordMessages()
    for (const name of ['one', 'other']) ada.gossip.namespace(name).exchange$('bob').subscribe({ complete })
    cluster.advanceBy(15)
    expect(complete).toHaveBeenCalledTimes(2)
    expect(sent.filter(({ from, message }) => from === 'ada' && message.type === 'digest')).toHaveLength(1)
  })

  it('nodes join, replicate, refuse a duplicate name, and tell a graceful leave from a crash', () => {
    const cluster = new RecordedCluster()
    const [ada, bob] = cluster.join('ada', 'bob', 'cleo')
    bob.gossip.set('load', 1)
    const rival = cluster.add('ada', { seeds: ['bob'], host: 'other-host' })
    cluster.advanceBy(1000)
    cluster.crash('cleo')
    cluster.advanceBy(3000)
    bob.gossip.set('load', 2)
    cluster.leave('bob')
    cluster.advanceBy(1000)

    expect([ada.isRunning, rival.isRunning]).toEqual([true, false])
    expect(ada.updatesOf('bob')).toEqual(['set load@1', 'set load@2'])
    expect(ada.eventsOf('bob')).toEqual(['joined', 'left'])
    expect(ada.eventsOf('cleo')).toEqual(['joined', 'failed'])
    expect(bob.eventsOf('ada')).toEqual(['joined'])
  })
})
