import { merge } from 'rxjs'
import type { Settings } from '../../../src/core/settings.js'
import { SimulatedCluster } from '../../../src/testing/index.js'
import type { LabNode } from '../support/lab-node.js'
import { Lab } from '../support/lab.js'
import { delta } from '../support/make.js'
import { generationAt } from '../support/settings.js'

const cluster = (settings: Partial<Settings>, ...names: readonly string[]) => {
  const lab = new Lab({ rumorFanout: 3, ...settings })
  const nodes = lab.cluster(...names) as [LabNode, LabNode, ...LabNode[]]
  lab.run(10_000)
  return { lab, nodes }
}

/** Sends the goodbye and stops the node. */
const leave = (lab: Lab, node: LabNode): void => {
  lab.leave(node)
  node.stop()
  lab.deliverAll()
}

describe('the goodbye of a node with pending rumors', () => {
  it.each([
    { maxMessageBytes: 1400, joins: 4 },
    { maxMessageBytes: 65_536, joins: 300 },
  ])('arrives despite $joins pending joins, in messages of $maxMessageBytes bytes', ({ maxMessageBytes, joins }) => {
    const { lab, nodes } = cluster({ maxMessageBytes, goodbyeFanout: 400 }, 'a', 'b', 'c')
    const [a, b] = nodes
    const deltas = Array.from({ length: joins }, (_, i) =>
      delta({ name: `p${i}`, generation: generationAt(10_000 + i), heartbeat: 1 }),
    )
    lab.wire = []
    lab.tell(b, a, ...deltas)
    leave(lab, a)
    expect(b.node.peers.get('a')?.status).toBe('left')
  })
})

describe('the goodbye of a node that just received another goodbye', () => {
  it('includes the departure of that peer', () => {
    const { lab, nodes } = cluster({}, 'a', 'b', 'c')
    const [a, b, c] = nodes as [LabNode, LabNode, LabNode]
    lab.leave(b)
    b.stop()
    lab.wire = lab.wire.filter(({ to }) => to === a)
    lab.deliverAll()
    leave(lab, a)
    expect(['a', 'b'].map((name) => c.node.peers.get(name)?.status)).toEqual(['left', 'left'])
  })
})

describe('writes shortly before a goodbye', () => {
  it('arrive with the goodbye if their only push was lost', () => {
    const { lab, nodes } = cluster({}, 'a', 'b')
    const [a, b] = nodes
    lab.set(a, 'k', 1)
    lab.advance(21)
    expect(lab.wire).toHaveLength(1)
    lab.wire = []
    lab.advance(10)
    leave(lab, a)
    expect(b.node.peers.get('a')?.status).toBe('left')
    expect(b.map('a')).toEqual({ k: 1 })
  })

  it('arrive with the goodbye if they were still waiting for a push', () => {
    const { lab, nodes } = cluster({}, 'a', 'b')
    const [a, b] = nodes
    lab.set(a, 'x', 0)
    lab.advance(1)
    lab.set(a, 'k', 1)
    lab.advance(10)
    lab.deliverAll()
    expect(b.map('a')).toEqual({ x: 0 })
    leave(lab, a)
    expect(b.map('a')).toEqual({ x: 0, k: 1 })
  })

  it('arrive with the goodbye even if rumors are off', () => {
    const { lab, nodes } = cluster({ rumorFanout: 0 }, 'a', 'b')
    const [a, b] = nodes
    lab.set(a, 'k', 1)
    leave(lab, a)
    expect(b.node.peers.get('a')?.status).toBe('left')
    expect(b.map('a')).toEqual({ k: 1 })
  })

  it('arrive with the goodbye even if the whole map does not fit', () => {
    const { lab, nodes } = cluster({ rumorFanout: 0, maxMessageBytes: 8192 }, 'a', 'b')
    const [a, b] = nodes
    for (let i = 0; i < 500; i++) lab.set(a, `k${i}`, `value ${i}`)
    lab.exchange(a, b)
    for (let i = 0; i < 10; i++) lab.set(a, `k${i}`, 'last')
    leave(lab, a)
    expect(b.node.peers.get('a')?.maxVersion).toBe(510)
  })
})

describe('a goodbye whose writes do not fit into one message', () => {
  const leaving = (keys: number, bytes: number) => {
    const { lab, nodes } = cluster({ maxMessageBytes: 2048 }, 'a', 'b')
    const [a, b] = nodes
    for (let i = 0; i < keys; i++) lab.set(a, `k${i}`, 'x'.repeat(bytes))
    leave(lab, a)
    return { b, eventsOf: b.eventsOf('a') }
  }

  it('follows further messages with these writes', () => {
    const { b, eventsOf } = leaving(50, 100)
    expect([eventsOf, Object.keys(b.map('a')!).length]).toEqual([['joined', 'left'], 50])
  })

  it('delivers the departure and the oldest writes if eight messages do not suffice', () => {
    const { b, eventsOf } = leaving(200, 100)
    expect(eventsOf).toEqual(['joined', 'left'])
    const { maxVersion } = b.node.peers.get('a')!
    expect(maxVersion).toBeGreaterThan(50)
    expect(maxVersion).toBeLessThan(200)
    expect(Object.keys(b.map('a')!)).toEqual(Array.from({ length: maxVersion }, (_, i) => `k${i}`))
  })

  it('delivers the departure even if no write fits', () => {
    const { b, eventsOf } = leaving(2, 2500)
    expect(eventsOf).toEqual(['joined', 'left'])
    expect(b.map('a')).toEqual({})
  })
})

test('the writes in a goodbye arrive before the peer is reported as left', () => {
  const cluster = new SimulatedCluster()
  cluster.startMany(['a', 'b'])
  cluster.advanceBy(5000)
  const { updates$, membership$ } = cluster.gossip('a')
  const kinds: string[] = []
  merge(updates$, membership$).subscribe(({ kind }) => kinds.push(kind))

  cluster.gossip('b').set('state', 'draining')
  cluster.leave('b')
  cluster.advanceBy(5000)

  expect(kinds).toEqual(['set', 'left'])
})
