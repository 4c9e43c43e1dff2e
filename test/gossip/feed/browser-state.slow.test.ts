import * as fc from 'fast-check'
import type { UnknownValues, Update } from 'grapevine-rx'
import { SimulatedCluster } from 'grapevine-rx/testing'
import * as t from 'io-ts'
import { valuesSelector } from '../../../src/integrations/angular/feed-values.js'
import { record } from '../../support/virtual-cluster.js'
import { browserOf } from './browser.js'

type AnyUpdate = Update<UnknownValues>

/**
 * Replays a peer's updates and returns its current values. Also checks each update's `previous`, and that every
 * remaining value expires after `nowMs`.
 */
const fold = (updates: readonly AnyUpdate[], peer: string, nowMs: number): Map<string, unknown> => {
  const current = new Map<string, AnyUpdate>()
  for (const update of updates.filter((update) => update.peer === peer)) {
    expect(update.previous).toBe(current.get(update.key)?.value)
    if (update.kind === 'set') current.set(update.key, update)
    else expect(current.delete(update.key)).toBe(true)
  }
  for (const { expiresAt = Infinity } of current.values()) expect(expiresAt).toBeGreaterThan(nowMs)
  return new Map([...current].map(([key, { value }]) => [key, value]))
}

const writes = ['set', 'lease', 'delete', 'invalid', 'hidden'] as const
const faults = ['restart', 'crash', 'pause', 'resume', 'partition', 'heal', 'disconnect', 'reconnect'] as const
const step = fc.record({
  action: fc.oneof(fc.constantFrom(...writes), fc.constantFrom(...faults)),
  name: fc.constantFrom('a', 'b'),
  key: fc.constantFrom('x', '__proto__'),
  waitMs: fc.constantFrom(0, 40, 300, 600, 8000),
})

test("a browser's state and its replayed updates$ match the server's entries, no matter when it subscribes", async () => {
  const property = fc.property(fc.array(step, { minLength: 10, maxLength: 16 }), (steps) => {
    const cluster = new SimulatedCluster({ options: { tuning: { failedGraceMs: 5000 } } })
    const server = cluster.start('a', { options: { schema: { x: t.number, ['__proto__']: t.number } } })
    cluster.start('b')
    const browser = browserOf(server, cluster.scheduler)
    const states = record(browser.state$)
    const subscribers = [record(browser.updates$)]
    let isConnected = true
    // The feed batches changes for 100 ms, so an expiry can be that late. A disconnected browser doesn't expire values.
    const valuesIn = (updates: AnyUpdate[], peer: string) =>
      fold(updates, peer, isConnected ? cluster.scheduler.now() - 102 : 0)
    const family = record(browser.state$, valuesSelector('*'))
    const peers = ['a:7000', 'b:7000']

    for (const [i, { action, name, key, waitMs }] of steps.entries()) {
      const b = cluster.names.includes('b') ? cluster.gossip('b') : cluster.restart('b')
      const writer = cluster.gossip(name)
      const actions = {
        set: () => writer.set(key, i),
        lease: () => writer.set(key, i, { ttlMs: 500 }),
        delete: () => writer.delete(key),
        invalid: () => b.set(key, 'no number'),
        hidden: () => writer.namespace('library').set(key, i),
        restart: () => cluster.restart('b'),
        crash: () => cluster.crash('b'),
        pause: () => cluster.pause('b'),
        resume: () => cluster.resume('b'),
        partition: () => cluster.network.partition(['b']),
        heal: () => cluster.network.heal(),
        disconnect: browser.disconnect,
        reconnect: browser.reconnect,
      }
      actions[action]()
      if (action.endsWith('connect')) isConnected = action === 'reconnect'
      cluster.advanceBy(waitMs)
      subscribers.push(record(browser.updates$))
      for (const peer of peers)
        expect(valuesIn(subscribers[0]!, peer)).toEqual(new Map(states.at(-1)!.values.get(peer)))
    }

    // Reconnect only if we have to, because a new snapshot would hide any changes that the feed had missed.
    if (!isConnected) browser.reconnect()
    isConnected = true
    cluster.advanceBy(20_500)
    const byKey = (['__proto__', 'x'] as const).map((key) => [key, record(server.values$(key))[0]!] as const)
    expect([...family.at(-1)!]).toEqual(byKey.filter(([, values]) => values.size > 0))
    expect([...states.at(-1)!.members.values()]).toMatchObject(
      [...server.members.values()].map(({ name, generation, zone, status }) => ({ name, generation, zone, status })),
    )
    for (const peer of peers)
      for (const updates of subscribers) expect(valuesIn(updates, peer)).toEqual(server.entries(peer))
  })
  await fc.assert(property, { numRuns: 40 })
})
