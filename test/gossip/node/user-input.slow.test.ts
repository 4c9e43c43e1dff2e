// End users often control the keys, topics and values that apps pass to shared maps, presence and messages.
import { ValueError } from 'grapevine-rx'
import { createMessages } from 'grapevine-rx/messages'
import { createPresence } from 'grapevine-rx/presence'
import { createSharedMap } from 'grapevine-rx/shared-map'
import { SimulatedCluster } from 'grapevine-rx/testing'

const names = ['', '*', 'a', 'a*', 'a\0', 'a\n', 'a\ud800', 'a\udc00', 'a\ufffd', '1:a', '__proto__', 'toString']
const nested = (depth: number) => JSON.parse('['.repeat(depth) + ']'.repeat(depth)) as never

test('maps, presence and messages reject unsendable values at the sender, and keep similar names distinct', async () => {
  const cluster = new SimulatedCluster()
  const start = (name: string) => {
    const gossip = cluster.start(name, { seeds: ['a'] })
    return { map: createSharedMap(gossip, 'map'), presence: createPresence(gossip), messages: createMessages(gossip) }
  }
  const a = start('a')
  const b = start('b')
  await cluster.advanceByAsync(5000)
  const heard: unknown[] = []
  b.messages.gaps$.subscribe((gap) => heard.push(gap))
  for (const name of names) b.messages.of$(name).subscribe(({ value }) => heard.push([name, value]))

  for (const value of [nested(1001), nested(100_000), 'x'.repeat(9_000_000)]) {
    expect(() => a.map.set('a', value)).toThrow(ValueError)
    expect(() => a.presence.track('a', 'a', value)).toThrow(ValueError)
    expect(() => a.messages.broadcast('a', value)).toThrow(ValueError)
  }
  for (const name of names) {
    a.map.set(name, name)
    a.presence.track(name, name, name)
    a.messages.broadcast(name, name)
  }
  await cluster.advanceByAsync(2000)

  expect(heard).toEqual(names.map((name) => [name, name]))
  expect(names.map((name) => b.map.get(name))).toEqual(names)
  expect(names.map((name) => [...b.presence.list(name)])).toEqual(names.map((id) => [{ id, metas: [id] }]))
})
