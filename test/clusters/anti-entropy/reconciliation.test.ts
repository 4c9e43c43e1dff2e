import type { Message } from '../../../src/core/protocol/message.js'
import { SimulatedCluster } from '../../../src/testing/index.js'
import type { LabNode } from '../../core/support/lab-node.js'
import { Lab } from '../../core/support/lab.js'
import { addressOf, delta, row } from '../../core/support/make.js'
import { generationAt } from '../../core/support/settings.js'

const envelope = ({ name, node }: LabNode) => ({
  cluster: 'test',
  sender: { name, address: node.own.address, generation: node.own.generation },
})

const lastOf = <K extends Message['type']>(lab: Lab, type: K): Extract<Message, { type: K }> =>
  lab.sent.map(({ message }) => message).findLast((message) => message.type === type) as Extract<Message, { type: K }>

describe('an exchange', () => {
  it('makes a peer with an empty map known, directly and through others', () => {
    const lab = new Lab()
    const [a, b, c] = [lab.add('a'), lab.add('b'), lab.add('c')]
    lab.exchange(a, b)
    expect([a.statuses, b.statuses]).toEqual([{ b: 'alive' }, { a: 'alive' }])
    lab.exchange(c, a)
    expect(c.map('b')).toEqual({})
    expect(c.eventsOf('b')).toEqual(['joined'])
  })

  it('restarts a peer with an empty map at a later generation', () => {
    const lab = new Lab()
    const [a, b, former] = [lab.add('a'), lab.add('b'), lab.add('c')]
    lab.set(former, 'k', 1)
    lab.exchange(former, a)
    lab.exchange(a, b)
    former.stop()
    lab.advance(10)
    lab.exchange(lab.add('c'), a)
    lab.exchange(a, b)
    expect(b.map('c')).toEqual({})
    expect(b.eventsOf('c')).toEqual(['joined', 'restarted'])
  })

  it('requests a delta for a row of an unknown peer or generation, and adds no peer yet', () => {
    const lab = new Lab()
    const [a, b, c] = [lab.add('a'), lab.add('b'), lab.add('c')]
    lab.set(c, 'k', 1)
    lab.exchange(c, b)
    const later = c.node.own.generation + 1024
    const rows = [row({ name: 'unknown', maxVersion: 9 }), row({ name: 'c', generation: later, heartbeat: 50 })]
    lab.say(a, b, { type: 'reply', ...envelope(a), exchange: 7, rows, deltas: [] })
    expect(b.statuses).toEqual({ c: 'alive' })
    expect(b.map('c')).toEqual({ k: 1 })
    lab.say(a, b, { type: 'digest', ...envelope(a), exchange: 8, to: 'b:1', complete: false, rows })
    expect(lastOf(lab, 'reply').rows).toMatchObject([
      { name: 'unknown', generation: 0 },
      { name: 'c', generation: c.node.own.generation },
    ])
  })

  it('treats a missing row as an unknown peer only in a complete digest', () => {
    const lab = new Lab()
    const [a, b, c] = [lab.add('a'), lab.add('b'), lab.add('c')]
    lab.exchange(c, b)
    for (const complete of [false, true]) {
      lab.say(a, b, { type: 'digest', ...envelope(a), exchange: 1, to: 'b:1', complete, rows: [row({ name: 'a' })] })
      expect(lastOf(lab, 'reply').deltas.map(({ name }) => name)).toEqual(complete ? ['b', 'c'] : [])
    }
  })

  it('sends a newer gc version in an empty delta, so that the receiver drops its tombstones', () => {
    const lab = new Lab()
    const [a, b] = [lab.add('a'), lab.add('b')]
    lab.set(a, 'k', 1)
    lab.delete(a, 'k')
    lab.exchange(a, b)
    expect(b.node.peers.get('a')?.entries.size).toBe(1)
    lab.advance(10_000)
    lab.beat(a)
    lab.exchange(b, a)
    expect(b.node.peers.get('a')).toMatchObject({ maxVersion: 2, gcVersion: 2 })
    expect(b.node.peers.get('a')?.entries.size).toBe(0)
    expect(lastOf(lab, 'reply').deltas).toMatchObject([
      { name: 'a', fromVersion: 2, toVersion: 2, gcVersion: 2, entries: [] },
    ])
  })

  it('takes two messages and no delta if only heartbeats changed', () => {
    const lab = new Lab()
    const [a, b, c] = [lab.add('a'), lab.add('b'), lab.add('c')]
    for (const other of [b, c, b]) lab.exchange(a, other)
    for (const node of [a, b, c]) lab.beat(node)
    lab.exchange(c, b)
    lab.sent.length = 0
    lab.exchange(a, b)
    expect(lab.sent.map(({ message }) => message.type)).toEqual(['digest', 'reply'])
    expect(lastOf(lab, 'reply').deltas).toEqual([])
    expect(a.node.peers.get('c')?.heartbeat).toBe(c.node.own.heartbeat)
  })

  it('lists requests first in the reply', () => {
    const lab = new Lab()
    const [a, b] = [lab.add('a'), lab.add('b')]
    const peers = ['p', 'q', 'r', 's'].map((name) => delta({ name, heartbeat: 9 }))
    lab.say(a, b, { type: 'rumor', ...envelope(a), deltas: peers })
    const rows = ['p', 'q', 'r', 's'].map((name) => row({ name, maxVersion: name === 's' ? 5 : 0 }))
    lab.say(a, b, { type: 'digest', ...envelope(a), exchange: 1, to: 'b:1', complete: false, rows })
    expect(lastOf(lab, 'reply').rows.map(({ name }) => name)).toEqual(['s', 'p', 'q', 'r'])
  })
})

test('a node prefers the address that a peer sends itself to a relayed one', () => {
  const lab = new Lab()
  const [a, b] = [lab.add('a'), lab.add('b')]
  const { generation, address } = b.node.own
  const sender = { name: 'c', address: addressOf('c'), generation: generationAt(0) }
  const wrong = delta({ name: 'b', generation, address: addressOf('elsewhere') })
  lab.say(b, a, { type: 'rumor', cluster: 'test', sender, deltas: [wrong] })
  expect(a.node.peers.get('b')!.address).toEqual(addressOf('elsewhere'))
  const before = { name: 'b', generation: generation - 1, address: addressOf('former') }
  lab.say(b, a, { type: 'rumor', cluster: 'test', sender: before, deltas: [] })
  expect(a.node.peers.get('b')!.address).toEqual(addressOf('elsewhere'))
  const effects = lab.say(b, a, {
    type: 'rumor',
    cluster: 'test',
    sender: { name: 'b', generation, address },
    deltas: [],
  })
  expect(a.node.peers.get('b')!.address).toEqual(address)
  expect(effects).toEqual([{ kind: 'peers' }])
})

test('a step with two membership changes emits one `peers` effect, at the end', () => {
  const lab = new Lab()
  const [a, b] = [lab.add('a'), lab.add('b')]
  const { generation } = b.node.own
  const wrong = delta({ name: 'b', generation, address: addressOf('elsewhere') })
  const teller = { name: 'c', address: addressOf('c'), generation: generationAt(0) }
  lab.say(b, a, { type: 'rumor', cluster: 'test', sender: teller, deltas: [wrong] })
  const effects = lab.say(b, a, { type: 'rumor', ...envelope(b), deltas: [delta({ name: 'p' })] })
  expect(effects.map(({ kind }) => kind)).toEqual(['membership', 'peers'])
})

test('a restarted node uses other exchange numbers, so a late refusal for its predecessor cannot stop it', () => {
  const cluster = new SimulatedCluster()
  const numbers: number[] = []
  cluster.network.tap((message, from) => {
    if (message.type === 'digest' && from.host === 'b') numbers.push(message.exchange)
  })
  cluster.startMany(['a', 'b'])
  cluster.advanceBy(5000)
  cluster.restart('b')
  cluster.advanceBy(5000)
  expect(numbers.length).toBeGreaterThan(8)
  expect(new Set(numbers).size).toBe(numbers.length)
})
