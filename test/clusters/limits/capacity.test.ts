import type { Delta } from '../../../src/core/protocol/message.js'
import type { Settings } from '../../../src/core/settings.js'
import type { LabNode } from '../../core/support/lab-node.js'
import { Lab } from '../../core/support/lab.js'
import { deleted, delta, set } from '../../core/support/make.js'
import { generationAt } from '../../core/support/settings.js'

/** A node with a limit of two peers: one has left, and one is alive. */
const taken = () => {
  const lab = new Lab({ maxPeers: 2 })
  const [a, teller] = [lab.add('a'), lab.add('teller')]
  const tell = (...deltas: readonly Delta[]) => lab.tell(teller, a, ...deltas)
  tell(delta({ name: 'gone' }), delta({ name: 'p' }))
  tell(delta({ name: 'gone', heartbeat: 2, status: 'left', ageMs: 10 }))
  expect(a.statuses).toEqual({ gone: 'left', p: 'alive' })
  return { a, tell }
}

describe('at the limit of peers', () => {
  it('a new peer evicts a departed one', () => {
    const { a, tell } = taken()
    tell(delta({ name: 'q' }))
    expect(a.statuses).toEqual({ p: 'alive', q: 'alive' })
    expect(a.eventsOf('gone')).toEqual(['joined', 'left', 'forgotten'])
  })

  it('a restarted peer evicts no other peer', () => {
    const { a, tell } = taken()
    tell(delta({ name: 'p', generation: generationAt(1000) }))
    expect(a.statuses).toEqual({ gone: 'left', p: 'alive' })
    expect(a.eventsOf('p')).toEqual(['joined', 'restarted'])
  })
})

const kilobytes = (count: number): string => 'x'.repeat(1000 * count)

/** A node with a capacity of 8 KB. It stores 5 KB of a peer that left, and two entries of a live peer. */
const nearlyFull = () => {
  const lab = new Lab({ maxStateBytes: 8000 })
  const [a, teller] = [lab.add('a'), lab.add('teller')]
  const tell = (...deltas: readonly Delta[]) => lab.tell(teller, a, ...deltas)
  tell(delta({ name: 'gone', entries: [set(1, 'k', kilobytes(5))] }))
  tell(delta({ name: 'gone', heartbeat: 2, status: 'left', ageMs: 10, fromVersion: 1 }))
  tell(delta({ name: 'p', entries: [set(1, 'k1'), set(2, 'k2')] }))
  expect(a.statuses).toEqual({ gone: 'left', p: 'alive' })
  return { a, tell }
}

describe('a delta that leaves a gap and would not fit', () => {
  it('evicts no peer', () => {
    const { a, tell } = nearlyFull()
    tell(delta({ name: 'p', fromVersion: 5, entries: [set(6, 'k1', kilobytes(4))] }))
    expect(a.map('p')).toEqual({ k1: 1, k2: 2 })
    expect(a.eventsOf('gone')).toEqual(['joined', 'left'])
    expect(a.map('gone')).toEqual({ k: kilobytes(5) })
  })

  it('causes no diagnostic and no back-pressure', () => {
    const { a, tell } = nearlyFull()
    tell(delta({ name: 'p', fromVersion: 5, entries: [set(6, 'k1', kilobytes(7)), set(7, 'k3', kilobytes(7))] }))
    expect(a.reported('state-full')).toEqual([])
    expect(a.node.peers.backPressure.declinedPeers(0)).toEqual([])
  })
})

const large = 'x'.repeat(3000)

describe('a resync whose first entries are collected meanwhile', () => {
  it.each([
    ['keys', { maxKeysPerPeer: 1 }],
    ['bytes', { maxStateBytes: 6500 }],
  ])('completes although the total of %s exceeded the limit', (_, caps) => {
    const lab = new Lab(caps)
    const [a, teller] = [lab.add('a'), lab.add('teller')]
    const { own } = teller.node
    const sender = { name: own.name, address: own.address, generation: own.generation }
    const tell = (...deltas: readonly Delta[]): void =>
      void lab.say(teller, a, { type: 'rumor', cluster: 'test', sender, deltas })
    tell(delta({ entries: [set(1, 'k0')] }))
    const brief = { remainingMs: 1000 }
    const begun = [
      { ...set(6, 'k1', large), ...brief },
      { ...set(7, 'k2', large), ...brief },
    ]
    tell(delta({ gcVersion: 5, toVersion: 7, senderMaxVersion: 9, entries: begun }))
    const rest = [set(8, 'k3', large), set(9, 'k4')]
    tell(delta({ fromVersion: 7, gcVersion: 5, senderMaxVersion: 9, entries: rest }))
    expect(a.node.peers.get('p')?.resync).toBeDefined()
    lab.advance(1000)
    tell(delta({ fromVersion: 7, gcVersion: 7, senderMaxVersion: 9, entries: rest }))
    expect(Object.keys(a.map('p')!)).toEqual(['k3', 'k4'])
  })
})

describe('a resync of a map with too many keys', () => {
  it('stops at the limit of keys, even if the old copy is small', () => {
    const lab = new Lab({ maxKeysPerPeer: 3, maxStateBytes: 5000 })
    const [a, teller] = [lab.add('a'), lab.add('teller')]
    const tell = (...deltas: readonly Delta[]) => lab.tell(teller, a, ...deltas)
    tell(delta({ entries: [set(1, 'k0')] }))
    const begun = [set(5, 'k7'), set(6, 'k1'), set(7, 'k2', large), set(8, 'k3'), set(9, 'k4')]
    tell(delta({ gcVersion: 5, toVersion: 9, senderMaxVersion: 20, entries: begun }))
    expect(a.node.peers.get('p')?.resync?.maxVersion).toBe(9)

    // The whole delta fits, because k2 shrinks. But the limit of keys cuts it at k6, after k1 has grown.
    const next = [set(10, 'k1', large), set(11, 'k5'), set(12, 'k6'), set(13, 'k2')]
    tell(delta({ fromVersion: 9, gcVersion: 5, toVersion: 20, senderMaxVersion: 20, entries: next }))
    expect(a.node.peers.bytes).toBeLessThanOrEqual(5000)
    expect(a.reported('state-full')).toHaveLength(1)
    expect(a.node.peers.get('p')?.resync?.maxVersion).toBe(9)
  })
})

/** Two nodes. `a` has collected a tombstone that `b` still stores. */
const collected = (settings: Partial<Settings>, value: string) => {
  const lab = new Lab({ rumorFanout: 3, ...settings })
  const [a, b] = lab.cluster('a', 'b') as [LabNode, LabNode]
  lab.run(3000)
  const long = 'z'.repeat(400)
  for (const key of ['x', 'y', long]) lab.set(a, key, value)
  lab.delete(a, long)
  lab.run(5000)
  lab.advance(10_000)
  lab.beat(a)
  expect(a.node.writes.keyCount).toBe(2)
  expect(b.node.peers.get('a')?.entries.get(long)?.kind).toBe('deleted')
  return { lab, a, b }
}

describe('the capacity of collected tombstones', () => {
  it('is available to a key of the same delta', () => {
    const lab = new Lab({ maxKeysPerPeer: 1 })
    const [a, teller] = [lab.add('a'), lab.add('teller')]
    lab.tell(teller, a, delta({ entries: [deleted(2, 'x'), deleted(4, 'y')] }))
    lab.tell(teller, a, delta({ fromVersion: 4, gcVersion: 2, entries: [set(5, 'w')] }))
    expect([a.map('p'), a.reported('too-many-keys')]).toEqual([{ w: 5 }, []])
  })

  it('is available to the bytes of the same delta', () => {
    const value = 'x'.repeat(290)
    const { lab, a, b } = collected({ maxStateBytes: 1300 }, value)
    lab.set(a, 'w', value)
    lab.advance(30)
    lab.deliverAll()
    expect(b.reported('state-full')).toEqual([])
    expect(b.map('a')).toEqual({ x: value, y: value, w: value })
  })

  it('is freed even if the delta does not fit', () => {
    const { lab, a, b } = collected({ maxStateBytes: 1300 }, 'x'.repeat(290))
    lab.set(a, 'w', 'x'.repeat(900))
    lab.advance(30)
    lab.deliverAll()
    expect(b.reported('state-full')).toHaveLength(1)
    expect(b.node.peers.get('a')?.entries.size).toBe(2)
  })
})
