import type { LabNode } from '../../core/support/lab-node.js'
import { Lab } from '../../core/support/lab.js'
import { delta, replicaOf, set } from '../../core/support/make.js'

const day = 86_400_000

describe('a value that expires', () => {
  it.each([day, -day])('keeps its deadline when the wall clock jumps by %i ms', (step) => {
    const lab = new Lab()
    const [a, b] = [lab.add('a'), lab.add('b')]
    lab.set(a, 'k', 1, 10_000)
    lab.set(a, 'for ever', 1)
    lab.exchange(a, b)
    a.wallOffsetMs += step
    b.wallOffsetMs += step
    lab.advance(9_999)
    expect([a.map('a'), b.map('a')]).toEqual([
      { k: 1, 'for ever': 1 },
      { k: 1, 'for ever': 1 },
    ])
    lab.advance(1)
    expect([a.map('a'), b.map('a')]).toEqual([{ 'for ever': 1 }, { 'for ever': 1 }])
  })

  it('shows its expiry on the wall clock of the reader', () => {
    const lab = new Lab()
    const [a, b] = [lab.add('a'), lab.add('b', { wallOffsetMs: day })]
    lab.set(a, 'k', 1, 10_000)
    lab.exchange(a, b)
    expect(b.updates[0]?.expiresAt).toBe(1_700_000_000_000 + day + 10_000)
  })

  it('keeps its deadline when another node relays it', () => {
    const lab = new Lab()
    const [a, b, c] = [lab.add('a'), lab.add('b'), lab.add('c')]
    lab.set(a, 'k', 1, 1000)
    lab.exchange(a, b)
    lab.advance(600)
    lab.exchange(b, c)
    lab.advance(399)
    expect(c.map('a')).toEqual({ k: 1 })
    lab.advance(1)
    expect([b.map('a'), c.map('a')]).toEqual([{}, {}])
    expect(c.updatesOf('a')).toEqual(['set k@1', 'expired k@1'])
  })

  it('gets a new deadline if it is set again in time', () => {
    const lab = new Lab()
    const [a, b] = [lab.add('a'), lab.add('b')]
    lab.set(a, 'longer', 1, 1000)
    lab.set(a, 'for ever', 1, 1000)
    lab.exchange(a, b)
    lab.advance(900)
    lab.set(a, 'longer', 1, 1000)
    lab.set(a, 'for ever', 1)
    lab.exchange(a, b)
    lab.advance(800)
    expect(b.map('a')).toEqual({ longer: 1, 'for ever': 1 })
    lab.advance(10_000)
    expect(b.map('a')).toEqual({ 'for ever': 1 })
  })

  it('reaches a new node as a tombstone with the same version', () => {
    const lab = new Lab()
    const [a, b] = [lab.add('a'), lab.add('b')]
    lab.set(a, 'k', 1, 1000)
    lab.advance(1000)
    lab.exchange(a, b)
    expect(b.node.peers.get('a')?.entries.get('k')).toMatchObject({ kind: 'expired', version: 1 })
    expect([a.node.own.maxVersion, b.updates]).toEqual([1, []])
  })
})

describe('an expiring value that is sent to a paused node', () => {
  /** Three nodes. `a` sets a lease while `c` is paused. `c` then resumes and receives the queued rumors. */
  const readAfter = (pauseMs: number, leaseMs: number) => {
    const lab = new Lab({ rumorFanout: 3 })
    const [a, , c] = lab.cluster('a', 'b', 'c') as [LabNode, LabNode, LabNode]
    lab.run(10_000)
    c.paused = true
    lab.set(a, 'lease', 1, leaseMs)
    const setMs = lab.nowMs
    lab.run(pauseMs)
    c.paused = false
    for (const { from, to, message } of lab.sent) if (to === c && message.type === 'rumor') lab.say(from, c, message)
    return { lab, c, setMs }
  }

  it('is never emitted if it expired during the pause', () => {
    const { lab, c } = readAfter(5000, 3000)
    lab.run(10_000)
    expect(c.updatesOf('a').filter((update) => update.startsWith('set'))).toEqual([])
  })

  it.each([300, 500])('arrives even if the node runs for only %i ms between pauses', (awakeMs) => {
    const lab = new Lab({ rumorFanout: 3 })
    const [a, , c] = lab.cluster('a', 'b', 'c') as [LabNode, LabNode, LabNode]
    lab.run(10_000)
    lab.set(a, 'lasting', 1)
    lab.set(a, 'lease', 2, day)
    for (let i = 0; i < 20; i++) {
      c.paused = true
      lab.run(1600)
      c.paused = false
      lab.run(awakeMs)
    }
    expect(c.map('a')).toEqual({ lasting: 1, lease: 2 })
  })

  it('does not block a goodbye or earlier writes in the same message', () => {
    const lab = new Lab({ rumorFanout: 3 })
    const [a, b] = lab.cluster('a', 'b') as [LabNode, LabNode]
    lab.run(10_000)
    b.paused = true
    lab.set(a, 'lasting', 1)
    lab.set(a, 'lease', 2, day)
    lab.set(a, 'later', 3)
    lab.leave(a)
    a.stop()
    const [goodbye] = lab.wire.splice(0)
    lab.run(2000)
    b.paused = false
    lab.say(a, b, goodbye!.message)
    lab.run(30_000)
    expect(b.eventsOf('a')).toEqual(['joined', 'left'])
    expect(b.map('a')).toEqual({ lasting: 1 })
  })

  it('arrives after the pause if it is still valid, and expires on time', () => {
    const { lab, c, setMs } = readAfter(5000, 8000)
    lab.run(1500)
    expect(c.map('a')).toEqual({ lease: 1 })
    lab.run(setMs + 8500 - lab.nowMs)
    expect(c.map('a')).toEqual({})
  })
})

describe('the tombstone of a large expired value', () => {
  const large = 'x'.repeat(8000)

  it('causes no congestion', () => {
    const lab = new Lab()
    const [a, b] = [lab.add('a'), lab.add('b')]
    lab.set(a, 'first', 1)
    lab.exchange(a, b)
    for (let i = 0; i < 20; i++) lab.set(a, `k${i}`, large, 100)
    lab.advance(200)
    const { limitPerSecond } = a.node.writes.pressure
    lab.exchange(b, a)
    expect(b.node.peers.get('a')?.maxVersion).toBe(21)
    expect(a.node.writes.pressure.limitPerSecond).toBe(limitPerSecond)
  })

  it('is never larger than the value', () => {
    const lab = new Lab()
    const [a, b] = lab.cluster('a', 'b') as [LabNode, LabNode]
    for (const key of ['k', 'l', 'm']) lab.set(a, key, 7, 5000)
    lab.run(4000)
    const { bytes } = b.node.peers
    lab.run(3000)
    expect(b.map('a')).toEqual({})
    expect(b.node.peers.bytes).toBeLessThanOrEqual(bytes)
  })

  it('frees the capacity of the value on other nodes', () => {
    const lab = new Lab({ maxStateBytes: 20_000 })
    const [a, b, c] = lab.cluster('a', 'b', 'c') as [LabNode, LabNode, LabNode]
    lab.run(3000)
    for (const key of ['k', 'l']) lab.set(a, key, large, 5000)
    lab.run(4000)
    expect(Object.keys(b.map('a') ?? {})).toEqual(['k', 'l'])
    lab.run(3000)
    expect(b.map('a')).toEqual({})
    lab.set(c, 'm', large)
    lab.run(3000)
    expect(b.reported('state-full')).toEqual([])
    expect(Object.keys(b.map('c') ?? {})).toEqual(['m'])
  })
})

/** Two nodes, and b's copy of a's map. One of its values expires in a year. */
const held = () => {
  const lab = new Lab()
  const [a, b] = lab.cluster('a', 'b') as [LabNode, LabNode]
  lab.set(a, 'lasting', 1)
  lab.set(a, 'lease', 2, 365 * day)
  lab.run(3000)
  return { lab, a, b, map: b.node.peers.get('a')!.entries }
}

// A deadline references its map, possibly for years.
describe('a map with a pending expiry is cleared', () => {
  it('when its owner restarts', () => {
    const { lab, a, map } = held()
    expect(map.size).toBe(2)
    a.stop()
    lab.add('a', { seeds: ['b'] })
    lab.run(3000)
    expect(map.size).toBe(0)
  })

  it('when its owner is forgotten', () => {
    const { lab, a, map } = held()
    a.stop()
    lab.run(lab.settings.failedGraceMs + 20_000)
    expect(map.size).toBe(0)
  })

  it('when this node takes a later generation', () => {
    const { lab, a, b, map } = held()
    const own = a.node.own.entries
    const generation = a.node.own.generation + 1
    const sender = { name: 'b', address: b.node.own.address, generation: b.node.own.generation }
    lab.say(b, a, { type: 'rumor', cluster: 'test', sender, deltas: [delta({ name: 'a', generation })] })
    lab.run(3000)
    expect(a.node.own.entries.size).toBe(2)
    expect([own.size, map.size]).toEqual([0, 0])
    expect(b.map('a')).toEqual({ lasting: 1, lease: 2 })
  })

  it('after a resync', () => {
    const replica = replicaOf(delta({ entries: [set(1, 'lease', 1, day)] }))
    const { entries } = replica
    replica.apply(delta({ gcVersion: 2, entries: [set(3, 'a')] }), Infinity, 0)
    expect([entries.size, replica.entries.size]).toEqual([0, 1])
  })
})
