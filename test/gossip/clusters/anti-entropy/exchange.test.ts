import { addressOf, delta, row, set } from '../../core/support/make.js'
import { generationAt } from '../../core/support/settings.js'
import { deltasIn, from, RecordedCluster } from '../recorded-cluster.js'

describe('the reply to a digest', () => {
  /** Creates a node that has made two writes and has received one from peer p. */
  const responder = () => {
    const a = new RecordedCluster().add('a')
    a.gossip.set('load', 0.5)
    a.gossip.set('role', 'api')
    a.tell(delta({ heartbeat: 9, entries: [set(1, 'k')] }))
    return a
  }

  it("contains only the entries that the initiator is missing, including a third node's", () => {
    const a = responder()
    const rows = [row({ name: 'a', generation: a.sender.generation, maxVersion: 1 }), row({ heartbeat: 4 })]
    const { exchange, deltas } = a.replyTo(rows, { exchange: 5 })
    expect(exchange).toBe(5)
    expect(Object.fromEntries(deltas.map((each) => [each.name, each]))).toMatchObject({
      a: { fromVersion: 1, entries: [{ key: 'role', version: 2 }] },
      p: { fromVersion: 0, heartbeat: 9, entries: [{ key: 'k', version: 1 }] },
    })
  })

  it('requests the state of an unknown peer or generation, without adding it yet', () => {
    const a = responder()
    const { rows } = a.replyTo([row({ name: 'unknown', maxVersion: 9 }), row({ generation: generationAt(1) })])
    expect(rows).toMatchObject([
      { name: 'unknown', generation: 0 },
      { name: 'p', generation: generationAt(0) },
    ])
    expect([a.statuses, a.valuesOf('p')]).toEqual([{ p: 'alive' }, { k: 1 }])
  })

  it.each([
    [true, ['a', 'p']],
    [false, []],
  ])('includes unlisted peers only if the digest is complete (complete: %p)', (complete, names) => {
    const { deltas } = responder().replyTo([row({ name: 'teller' })], { complete })
    expect(deltas.map(({ name }) => name).sort()).toEqual(names)
  })

  it('lists requests before newer heartbeats', () => {
    const a = new RecordedCluster().add('a')
    const names = ['p', 'q', 'r', 's']
    a.tell(...names.map((name) => delta({ name, heartbeat: 9 })))
    const { rows } = a.replyTo(names.map((name) => row({ name, maxVersion: name === 's' ? 5 : 0 })))
    expect(rows.map(({ name }) => name)).toEqual(['s', 'p', 'q', 'r'])
  })
})

describe('exchanges with rumors disabled', () => {
  /** Creates a cluster in which a and c can only reach each other through b. */
  const chain = () => {
    const cluster = new RecordedCluster({ rumorFanout: 0, tombstoneGraceMs: 10_000 })
    cluster.network.cut('a', 'c')
    const [, a, c] = cluster.join('b', 'a', 'c')
    return { cluster, a, c }
  }

  it('carry writes in both directions through an intermediate node', () => {
    const { cluster, a, c } = chain()
    a.gossip.set('load', 0.5)
    c.gossip.set('role', 'api')
    cluster.advanceBy(8000)
    expect([a.updatesOf('c'), c.updatesOf('a')]).toEqual([['set role@1'], ['set load@1']])
  })

  it("clear a peer's old values when it restarts with an empty map [slow]", () => {
    const { cluster, a, c } = chain()
    c.gossip.set('k', 1)
    cluster.until(() => a.updates.length > 0, 8000)
    cluster.restart('c')
    cluster.advanceBy(8000)
    expect([a.valuesOf('c'), a.eventsOf('c')]).toEqual([{}, ['joined', 'restarted']])
  })

  it('spread a newer gcVersion, so replicas drop their tombstones [slow]', () => {
    const { cluster, a, c } = chain()
    c.gossip.set('k', 1)
    c.gossip.delete('k')
    const replica = a.state.peers.get('c')!
    cluster.until(() => replica.entries.size === 1, 8000)
    cluster.advanceBy(20_000)
    expect([replica.maxVersion, replica.gcVersion, replica.entries.size]).toEqual([2, 2, 0])
  })
})

test('an exchange is just a digest and a reply, with no deltas, if only heartbeats have changed', () => {
  const cluster = new RecordedCluster()
  const [a, , c] = cluster.join('a', 'b', 'c')
  const { heartbeat } = c.state.own
  const sent = cluster.messagesWithin(10_000)
  expect(new Set(sent.map(({ message }) => message.type))).toEqual(new Set(['digest', 'reply']))
  expect(deltasIn(sent)).toEqual([])
  expect(a.state.peers.get('c')?.heartbeat).toBeGreaterThan(heartbeat)
})

test("a node prefers a peer's self-reported address to a relayed one, unless an older generation reports it", () => {
  const a = new RecordedCluster().add('a')
  a.tell(delta({ address: addressOf('relayed') }))
  const hostAfter = (host: string, generation: number) => {
    a.receive({ type: 'rumor', ...from({ name: 'p', address: addressOf(host), generation }), deltas: [] })
    return a.gossip.peers.get('p')?.address.host
  }
  expect([hostAfter('former', generationAt(-1)), hostAfter('own', generationAt(0))]).toEqual(['relayed', 'own'])
})

test('`peers$` emits once for a message that introduces two peers', () => {
  const a = new RecordedCluster().add('a')
  const sizes: number[] = []
  a.gossip.peers$.subscribe(({ size }) => sizes.push(size))
  a.tell(delta({ name: 'p' }), delta({ name: 'q' }))
  expect(sizes).toEqual([0, 2])
})

test("a restarted node doesn't reuse exchange numbers, so it can't mistake its predecessor's replies for its own", () => {
  const cluster = new RecordedCluster()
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
