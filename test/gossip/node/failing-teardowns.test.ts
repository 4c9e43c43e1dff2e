import { config, finalize, map, noop, type Observable } from 'rxjs'
import type { Gossip } from '../../../src/gossip/index.js'
import { SimulatedCluster } from '../../../src/tools/testing/simulated-cluster.js'
import { record } from '../../support/virtual-cluster.js'

const fail = (): never => {
  throw new Error('no chart')
}

const unhandled = jest.fn()
beforeEach(() => {
  config.onUnhandledError = unhandled.mockClear()
})
afterEach(() => {
  config.onUnhandledError = null
})

const streams: [string, (gossip: Gossip) => Observable<unknown>][] = [
  ['peers$', (gossip) => gossip.peers$],
  ['members$', (gossip) => gossip.members$],
  ['values$', (gossip) => gossip.values$('load')],
  ['updates$', (gossip) => gossip.updates$],
  ['membership$', (gossip) => gossip.membership$],
  ['diagnostics$', (gossip) => gossip.diagnostics$],
]

describe.each(streams)('a subscriber of %s whose teardown throws', (_, streamOf) => {
  it("doesn't stop the node or affect other subscribers when its pipe throws too", async () => {
    const cluster = new SimulatedCluster()
    const gateway = cluster.start('gateway')
    const error = jest.fn()
    let draw = noop
    streamOf(gateway)
      .pipe(
        finalize(fail),
        map(() => draw()),
      )
      .subscribe({ error })
    const kinds = record(gateway.diagnostics$, ({ kind }) => kind)
    const keys = record(gateway.updates$, ({ key }) => key)
    draw = fail
    cluster.start('worker').set('load', 1)
    gateway.namespace('charts').report({ kind: 'write-dropped', message: 'dropped' })
    cluster.advanceBy(5000)
    await new Promise((resolve) => setTimeout(resolve))
    expect([gateway.status, keys, error.mock.calls.length, unhandled.mock.calls]).toEqual(['ready', ['load'], 1, []])
    expect(kinds).toContain('write-dropped')
    expect(kinds).not.toContain('internal-error')
  })
})

describe.each(streams.slice(0, -1))('when a node stops, a subscriber of %s whose teardown throws', (_, streamOf) => {
  it("is reported, and doesn't keep other subscribers from completing", async () => {
    const gateway = new SimulatedCluster().start('gateway')
    const kinds = record(gateway.diagnostics$, ({ kind }) => kind)
    const complete = jest.fn()
    streamOf(gateway).pipe(finalize(fail)).subscribe()
    streamOf(gateway).subscribe({ complete })
    await gateway.stop()
    expect([kinds, complete.mock.calls.length]).toEqual([['handler-failed'], 1])
  })
})
