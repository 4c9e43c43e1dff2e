import type { FlatOptions } from '../../../../src/gossip/node/options/config.js'
import { simulationEpochMs } from '../../../../src/tools/testing/index.js'
import { row } from '../../core/support/make.js'
import { RecordedCluster, type RecordedNode } from '../recorded-cluster.js'

const hour = 3_600_000

/** Creates three nodes that know each other, and sets one key on c. */
const three = (settings: FlatOptions = {}) => {
  const cluster = new RecordedCluster(settings)
  const [a, b, c] = cluster.join('a', 'b', 'c')
  c.gossip.set('k', 'former')
  cluster.advanceBy(1000)
  return { cluster, a, b, c }
}

test('a node keeps its generation when old messages about its own state are replayed to it [slow]', () => {
  const cluster = new RecordedCluster()
  const sent = cluster.recordMessages()
  const nodes = cluster.join('a', 'b', 'c')
  for (const { gossip } of nodes) gossip.set('k', 1)
  cluster.advanceBy(5000)
  const senders = nodes.map(({ sender }) => sender)
  for (const { to, message } of [...sent]) nodes.find(({ host }) => host === to)?.receive(message)
  cluster.advanceBy(20_000)
  expect(nodes.map(({ sender }) => sender)).toEqual(senders)
  expect(nodes.flatMap(({ diagnostics }) => diagnostics)).toEqual([])
})

test("a node's reply stays valid if it raises its generation partway through processing a digest", () => {
  const { cluster, a, c } = three()
  for (let i = 0; i < 8; i++) c.gossip.set('k', i)
  const { own } = c.state
  const { generation, maxVersion } = own
  const { deltas } = c.replyTo(
    [maxVersion - 1, maxVersion + 1].map((claimed) => row({ name: 'c', generation, maxVersion: claimed })),
  )
  expect(own.generation).toBeGreaterThan(generation)
  expect(deltas.filter(({ fromVersion, toVersion }) => fromVersion > toVersion)).toEqual([])
  cluster.advanceBy(5000)
  expect(a.valuesOf('c')).toEqual({ k: 7 })
})

describe("a process whose clock is behind its dead predecessor's", () => {
  it.each([
    ['at the same address', 'c', -hour, 8000],
    ['with a clock that starts in 1970', 'c', -simulationEpochMs, 20_000],
    ['at another address', 'new-c', -hour, 30_000],
  ])('takes over the name %s', (_, host, clockOffsetMs, withinMs) => {
    const { cluster, a, b } = three()
    cluster.crash('c')
    const again = cluster.add('c', { host, clockOffsetMs })
    again.gossip.set('k', 'later')
    cluster.advanceBy(withinMs)
    for (const node of [a, b]) {
      expect([node.gossip.peers.get('c'), node.valuesOf('c')]).toMatchObject([
        { status: 'alive', address: { host } },
        { k: 'later' },
      ])
    }
    expect(again.diagnostics.map(({ kind }) => kind)).toEqual(['generation-raised'])
  })

  it("takes over the name even if the predecessor's last heartbeats arrive late [slow]", () => {
    const { cluster, a, b } = three({ suspectPhi: 99 }) // b is slow to declare failures
    cluster.network.partition(['a'])
    cluster.advanceBy(6000) // only b hears the last heartbeats
    cluster.network.partition(['b'])
    cluster.crash('c')
    const again = cluster.add('c', { host: 'new-c', clockOffsetMs: -hour })
    cluster.advanceBy(9000)
    cluster.network.heal()
    cluster.advanceBy(40_000)
    expect([a.statuses.c, b.statuses.c, again.isRunning, again.reported('name-conflict')]).toEqual([
      'alive',
      'alive',
      true,
      [],
    ])
  })
})

describe("a process that starts with a live node's name", () => {
  it.each([
    ['a', 0],
    ['c', 0],
    ['a', -hour],
  ])(
    'stops, and peers report a name-conflict but no membership events (via seed %s, clock offset %i ms)',
    (seed, clockOffsetMs) => {
      const { cluster, a, b, c } = three()
      const double = cluster.add('c', { host: 'other-c', seeds: [seed], clockOffsetMs })
      double.gossip.set('k', 'double')
      cluster.advanceBy(3000)
      expect([c.isRunning, double.isRunning]).toEqual([true, false])
      expect([a.eventsOf('c'), b.eventsOf('c'), a.valuesOf('c')]).toEqual([['joined'], ['joined'], { k: 'former' }])
      for (const node of [a, b, c, double]) expect(node.reported('name-conflict')).toHaveLength(1)
      expect(a.reported('name-conflict')[0]?.message).toMatch(
        /two processes are using the name c: the process at c:\d+ keeps it/,
      )
    },
  )

  it('stops even if the live node has no peers yet', () => {
    const cluster = new RecordedCluster()
    cluster.join('c')
    cluster.add('c', { host: 'other-c' })
    cluster.advanceBy(3000)
    expect(cluster.names).toEqual(['c'])
  })

  it('stops when the live node dials it as a seed, even if it has an older generation and knows no members', () => {
    const cluster = new RecordedCluster()
    cluster.join('a')
    cluster.add('c', { seeds: ['a', 'other-c'] })
    cluster.advanceBy(1000)
    cluster.add('c', { host: 'other-c', seeds: [], clockOffsetMs: -hour })
    cluster.advanceBy(20_000)
    expect(cluster.names).toEqual(['a', 'c'])
  })

  it("takes the name if it can't reach the live node, which then stops [slow]", () => {
    const { cluster, a } = three()
    cluster.network.cut('c', 'other-c')
    cluster.add('c', { host: 'other-c' })
    cluster.until(() => !cluster.names.includes('c'), 120_000)
    expect([cluster.names, a.eventsOf('c')]).toEqual([
      ['a', 'b', 'other-c'],
      ['joined', 'restarted'],
    ])
  })

  it('takes the name from a frozen node, which stops when it resumes', () => {
    const { cluster, a } = three()
    cluster.pause('c')
    cluster.advanceBy(15_000)
    cluster.add('c', { host: 'new-c' }).gossip.set('k', 'later')
    cluster.advanceBy(15_000)
    cluster.resume('c')
    cluster.advanceBy(5000)
    expect([cluster.names, a.valuesOf('c')]).toEqual([['a', 'b', 'new-c'], { k: 'later' }])
    expect(a.eventsOf('c')).toEqual(['joined', 'failed', 'restarted'])
  })
})

test('if two processes start together with the same name, exactly one stops', () => {
  const cluster = new RecordedCluster()
  cluster.join('a', 'b')
  const both = ['a', 'b'].map((seed) => cluster.add('c', { host: `beside-${seed}`, seeds: [seed] }))
  cluster.advanceBy(20_000)
  expect(both.filter(({ isRunning }) => isRunning)).toHaveLength(1)
})

test.each<[string, number, (cluster: RecordedCluster) => void]>([
  ['refuses connections', 1000, () => undefined],
  ['belongs to another node', 2000, (cluster) => cluster.add('d', { host: 'c' })],
  ['never responds', 6000, (cluster) => cluster.network.partition(['c'])],
])(
  'a process that restarts elsewhere reclaims its name if the old address %s (within %i ms)',
  (_, withinMs, change) => {
    const { cluster, a, b } = three()
    cluster.crash('c')
    change(cluster)
    cluster.add('c', { host: 'new-c' }).gossip.set('k', 'later')
    cluster.advanceBy(withinMs)
    for (const node of [a, b]) {
      expect([node.gossip.peers.get('c')?.address.host, node.valuesOf('c'), node.diagnostics]).toEqual([
        'new-c',
        { k: 'later' },
        [],
      ])
      expect(node.eventsOf('c').filter((kind) => kind !== 'failed')).toEqual(['joined', 'restarted'])
    }
  },
)

describe('a cloned node with the same generation as the original', () => {
  /** Starts c with the same random numbers and wall-clock time on every call, so that it gets the same generation. */
  const startCopy = (cluster: RecordedCluster, host = 'c'): RecordedNode => {
    const random = jest.spyOn(cluster, 'random').mockReturnValue(0.5)
    const node = cluster.add('c', { host, clockOffsetMs: -cluster.nowMs })
    random.mockRestore()
    return node
  }
  const original = () => {
    const cluster = new RecordedCluster({ failedGraceMs: 30_000 })
    const [a] = cluster.join('a', 'b')
    const c = startCopy(cluster)
    cluster.advanceBy(20_000)
    return { cluster, a, c }
  }

  it("raises its generation if peers know of versions that it didn't write", () => {
    const { cluster, a, c } = original()
    for (const key of ['k', 'gone']) c.gossip.set(key, 'former')
    cluster.advanceBy(100)
    cluster.crash('c')
    const copy = startCopy(cluster)
    expect(copy.sender).toEqual(c.sender)
    copy.gossip.set('k', 'later')
    cluster.advanceBy(8000)
    expect(copy.sender.generation).toBeGreaterThan(c.sender.generation)
    expect(a.valuesOf('c')).toEqual({ k: 'later' })
  })

  it.each([20_000, 45_000])(
    'is seen as alive within 5 s despite its lower heartbeat, if it starts %i ms after the original crashed',
    (goneMs) => {
      const { cluster, a } = original()
      cluster.crash('c')
      cluster.advanceBy(goneMs)
      startCopy(cluster)
      cluster.advanceBy(5000)
      expect(a.statuses.c).toBe('alive')
    },
  )

  it("can't keep running alongside the original, because one of them stops", () => {
    const { cluster, a, c } = original()
    const copy = startCopy(cluster, 'clone')
    cluster.advanceBy(40_000)
    expect([[c, copy].filter(({ isRunning }) => isRunning).length, a.statuses.c]).toEqual([1, 'alive'])
  })
})

describe('a process that moves to a machine whose clock is behind', () => {
  it.each([
    ['immediately if its predecessor left', 'leave', 2000, 100],
    ['immediately if its predecessor left and is no longer gossiped', 'leave', 35_000, 100],
    ['after a wait if its predecessor crashed', 'crash', 2000, 14_000],
  ] as const)('becomes ready when a peer accepts it, which happens %s', (_, end, afterMs, withinMs) => {
    const { cluster, a } = three({ roundJitterMs: 0 }) // jitter would delay the first contact by up to 100 ms
    cluster[end]('c')
    cluster.advanceBy(afterMs)
    const moved = cluster.add('c', { host: 'elsewhere', clockOffsetMs: -hour })
    cluster.until(() => moved.gossip.status === 'ready', withinMs)
    cluster.advanceBy(50)
    expect(a.gossip.peers.get('c')).toMatchObject({ status: 'alive', generation: moved.sender.generation })
  })
})

test("a node doesn't immediately raise its generation above that of a newer process with its name that has left", () => {
  const { c } = three()
  const { generation } = c.sender
  c.tell(c.delta({ generation: generation + 1, address: { host: 'elsewhere', port: 7000 }, status: 'left' }))
  expect(c.sender.generation).toBe(generation)
})
