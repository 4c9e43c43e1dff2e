import * as fc from 'fast-check'
import { type Emit, Peers } from '../../../../src/integrations/gossiper/peers.js'
import { decode, encode, type Message } from '../../../../src/integrations/gossiper/legacy/messages.js'
import { LegacyNode } from '../../../../src/integrations/gossiper/legacy/node.js'
import { OldGossiper, travelled } from './old-package.js'

const startedAtMs = 1_800_000_000_000
const nowMs = startedAtMs + 1_000
const oldName = '127.0.0.1:7300'
const newName = '127.0.0.1:7301'

/** Creates a `LegacyNode` with no sockets, and records its events and the values it inherits. */
const node = (name = newName, seeds: string[] = [oldName], startMs = startedAtMs) => {
  const events: unknown[][] = []
  const inherited: unknown[][] = []
  const emit: Emit = (event, ...args) => void events.push([event, ...args.map((arg) => (isPeer(arg) ? arg.name : arg))])
  const peers = new Peers(seeds, emit)
  return {
    node: new LegacyNode(name, seeds, startMs, peers, (...entry) => inherited.push(entry)),
    peers,
    events,
    inherited,
  }
}

const isPeer = (arg: unknown): arg is { name: string } => typeof arg === 'object' && arg !== null && 'name' in arg

type Speaker = (message: Message) => Message | undefined

/** Runs one gossip exchange through the wire format and returns the messages that were sent. */
const exchange = (request: Message, asked: Speaker, asking: Speaker): Message[] => {
  const messages = [request]
  for (const speaker of [asked, asking, asked]) {
    const reply = speaker(decode(encode(messages.at(-1)!).trimEnd()))
    if (reply === undefined) break
    messages.push(travelled(reply))
  }
  return messages
}

const ours =
  ({ node }: { node: LegacyNode }): Speaker =>
  (message) =>
    node.reply(message, nowMs)

const theirs =
  (old: OldGossiper): Speaker =>
  (message) =>
    old.handleMessage(message)

test('LegacyNode uses the same message format as grapevine 1.x', () => {
  const old = new OldGossiper({ port: 7300 })
  const third = new OldGossiper({ port: 7300 })
  const other = new OldGossiper({ port: 7301, seeds: [oldName] })
  for (const each of [old, third, other]) each.my_state.beatHeart()
  const among = exchange(travelled(other.requestMessage()), theirs(old), theirs(other))

  const ourNode = node()
  const asking = exchange(ourNode.node.request(), theirs(third), ours(ourNode))
  const asked = exchange(travelled(other.requestMessage()), ours(node(oldName, [])), theirs(other))

  for (const messages of [asking, asked]) expect(messages.map(shape)).toEqual(among.map(shape))
})

/** Reduces a message to its structure: the types of its fields, without their values. */
const shape = (message: Message): unknown => {
  if (message.type === 0)
    return { type: 0, digest: [...new Set(Object.values(message.digest).map((row) => Object.keys(row).join()))] }
  const updates = message.updates.map((update) => update.map((part) => (part === null ? 'null' : typeof part)).join())
  const requests =
    'request_digest' in message ? [...new Set(Object.values(message.request_digest).map((from) => typeof from))] : []
  return { type: message.type, keys: Object.keys(message).sort(), updates: [...new Set(updates)], requests }
}

test('an old node and a LegacyNode converge after two exchanges, for any mix of writes and exchanges', async () => {
  const write = fc.record({
    atOld: fc.boolean(),
    key: fc.constantFrom('a', 'b', 'c'),
    value: fc.jsonValue({ maxDepth: 2 }),
    exchange: fc.constantFrom('none', 'by old', 'by new'),
  })
  await fc.assert(
    fc.property(fc.array(write, { maxLength: 20 }), (writes) => {
      const old = new OldGossiper({ port: 7300 })
      const our = node()
      const last: Record<'old' | 'new', Map<string, unknown>> = { old: new Map(), new: new Map() }
      const run = (byOld: boolean) =>
        byOld
          ? exchange(travelled(old.requestMessage()), ours(our), theirs(old))
          : exchange(our.node.request(), theirs(old), ours(our))
      for (const { atOld, key, value, exchange: who } of writes) {
        const json = JSON.parse(JSON.stringify(value)) as never
        if (atOld) old.setLocalState(key, json)
        else our.node.set(key, json)
        last[atOld ? 'old' : 'new'].set(key, json)
        if (who !== 'none') run(who === 'by old')
      }
      run(false)
      run(true)
      for (const [key, value] of last.old) expect(our.peers.value(oldName, key)).toEqual(value)
      for (const [key, value] of last.new) expect(old.peerValue(newName, key)).toEqual(value)
    }),
    { numRuns: 100 },
  )
})

test('LegacyNode inherits values from the old process at its address, except for keys it has set itself', () => {
  const former = new OldGossiper({ port: 7301, seeds: [oldName] })
  const old = new OldGossiper({ port: 7300 })
  former.setLocalState('once', 'by the old process')
  former.setLocalState('again', 'old')
  former.my_state.beatHeart()
  exchange(travelled(former.requestMessage()), theirs(old), theirs(former))

  const our = node()
  our.node.set('again', 'new')
  exchange(travelled(old.requestMessage()), ours(our), theirs(old))
  expect(our.inherited).toEqual([['once', 'by the old process', undefined]])
  exchange(our.node.request(), theirs(old), ours(our))
  expect(old.peerValue(newName, 'once')).toBe('by the old process')
  expect(old.peerValue(newName, 'again')).toBe('new')

  // The next process at this address replaces a LegacyNode rather than an old process, so it starts empty.
  const next = node(newName, [oldName], startedAtMs + 60_000)
  exchange(travelled(old.requestMessage()), ours(next), theirs(old))
  expect(next.inherited).toEqual([])
})

test("LegacyNode's first writes reach a peer that has seen a higher version from the previous process", () => {
  const old = new OldGossiper({ port: 7300 })
  const former = node(newName, [oldName], startedAtMs + 3_600_000)
  exchange(former.node.request(), theirs(old), ours(former))

  const our = node() // its clock is an hour behind the previous process's
  our.node.set('key', 'first')
  exchange(travelled(old.requestMessage()), ours(our), theirs(old))
  exchange(our.node.request(), theirs(old), ours(our))
  expect(old.peerValue(newName, 'key')).toBe('first')
})

test('LegacyNode marks a peer failed after 30 s without a new heartbeat, and alive again on the next one', () => {
  const old = new OldGossiper({ port: 7300 })
  const our = node(newName, [])
  const hear = () => {
    old.my_state.beatHeart()
    exchange(travelled(old.requestMessage()), ours(our), theirs(old))
  }
  hear()
  for (let second = 0; second < 29; second++) our.node.tick(nowMs)
  expect(our.events).toEqual([['new_peer', oldName]])
  our.node.tick(nowMs)
  hear()
  expect(our.events).toEqual([
    ['new_peer', oldName],
    ['peer_failed', oldName],
    ['peer_alive', oldName],
  ])
})

test("LegacyNode detects from a peer's heartbeat whether the peer also speaks the new protocol", () => {
  const our = node(newName, [])
  const another = node('127.0.0.1:7302', [])
  const old = new OldGossiper({ port: 7300 })
  old.my_state.beatHeart()
  for (const [request, speaker] of [
    [another.node.request(), ours(another)],
    [travelled(old.requestMessage()), theirs(old)],
  ] as const) {
    exchange(request, ours(our), speaker)
  }
  expect(our.node.names('alive')).toEqual(['127.0.0.1:7302', oldName])
  expect(our.node.newSpeakers()).toEqual(['127.0.0.1:7302'])
})

test('LegacyNode tracks at most 16,384 peers, and still accepts updates from those it tracks', () => {
  const our = node()
  const names = Array.from({ length: 17_000 }, (_, i) => `10.0.0.1:${i + 1}`)
  our.node.reply({ type: 0, digest: Object.fromEntries(names.map((name) => [name, { maxVersionSeen: 0 }])) }, nowMs)
  our.node.reply({ type: 2, updates: [[oldName, 'color', 'red', 1, null]] }, nowMs)
  expect([our.peers.names('all').length, our.peers.value(oldName, 'color')]).toEqual([16_384, 'red'])
})

test("LegacyNode ignores peers whose names aren't dialable addresses", () => {
  const our = node(newName, [])
  const digest = {
    'localhost:NaN': { maxVersionSeen: 3 },
    __proto__: { maxVersionSeen: 3 },
    [oldName]: { maxVersionSeen: 3 },
  }
  expect(our.node.reply({ type: 0, digest }, nowMs)).toEqual({ type: 1, request_digest: { [oldName]: 0 }, updates: [] })
})

test.each([
  ['invalid JSON', '["msg",{'],
  ['an unknown event name', '["other",{"type":2,"updates":[]}]'],
  ['an unknown message type', '["msg",{"type":3}]'],
  ['an out-of-range version', '["msg",{"type":1,"request_digest":{"a:1":1e999},"updates":[]}]'],
  ['a truncated update', '["msg",{"type":2,"updates":[["a:1","key",1]]}]'],
  [
    'a value nested too deeply',
    `["msg",{"type":2,"updates":[["a:1","key",${'['.repeat(600)}${']'.repeat(600)},1,null]]}]`,
  ],
])('the legacy decoder rejects a line with %s', (_, line) => {
  expect(() => decode(line)).toThrow('not a valid npm grapevine 1.x message')
})
