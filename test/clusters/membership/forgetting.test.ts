import { messageBytes } from '../../../src/network/wire/codec.js'
import { SimulatedCluster } from '../../../src/testing/simulated-cluster.js'
import { differences } from '../../../src/testing/views.js'
import type { LabNode } from '../../core/support/lab-node.js'
import { Lab, type Parcel } from '../../core/support/lab.js'
import { delta, row } from '../../core/support/make.js'

const failedGraceMs = 60_000

/** Three nodes of which the third has just been declared failed by the others. */
const withOneDead = (graceMs = failedGraceMs) => {
  const lab = new Lab({ failedGraceMs: graceMs })
  const [a, b, c] = lab.cluster('a', 'b', 'c') as [LabNode, LabNode, LabNode]
  lab.set(c, 'k', 1)
  lab.run(10_000)
  const early: readonly Parcel[] = [...lab.sent]
  c.stop()
  while (a.statuses.c === 'alive' || b.statuses.c === 'alive') lab.run(500)
  return { lab, a, b, c, early }
}

describe('a dead peer', () => {
  it('is gossiped for half of `failedGraceMs`, and forgotten with its entries at the end', () => {
    const { lab, a, b } = withOneDead()
    lab.run(failedGraceMs / 2 - 5000)
    expect(a.map('c')).toEqual({ k: 1 })
    lab.run(10_000)
    lab.sent.length = 0
    lab.run(failedGraceMs / 2)
    for (const node of [a, b]) {
      expect(node.eventsOf('c')).toEqual(['joined', 'failed', 'forgotten'])
      expect(node.map('c')).toBeUndefined()
    }
    expect(JSON.stringify(lab.sent.map(({ message }) => message))).not.toContain('"name":"c"')
  })

  it('is still contacted, but rarely, when it is no longer gossiped', () => {
    const { lab, c } = withOneDead(3_600_000)
    lab.run(40_000)
    lab.dialled.clear()
    lab.run(120_000)
    expect(lab.dialled.get(c.address)).toBeGreaterThan(15)
    expect(lab.dialled.get(c.address)).toBeLessThan(45)
  })

  it('is hidden from new nodes, and they do not restart its grace time', () => {
    const { lab } = withOneDead()
    for (let i = 0; i < 6; i++) {
      const newcomer = lab.add(`newcomer${i}`, { seeds: [i === 0 ? 'a' : `newcomer${i - 1}`] })
      lab.run(15_000)
      expect(newcomer.eventsOf('c')).toEqual([])
      expect(newcomer.statuses.a).toBe('alive')
      const expected = i < 2 ? 'failed' : undefined
      if (i !== 1) expect(newcomer.statuses.c).toBe(expected)
    }
    for (const { statuses } of lab.nodes.filter(({ up }) => up)) expect(statuses).not.toHaveProperty('c')
  })

  it('keeps the greatest reported age for the same heartbeat', () => {
    const { lab, a, b } = withOneDead()
    const { generation, heartbeat } = a.node.peers.get('c')!
    const ageAt = () => lab.nowMs - a.node.peers.get('c')!.statusSinceMs
    const { name, address } = b.node.own
    const envelope = { cluster: 'test', sender: { name, address, generation: b.node.own.generation } }
    const failed = (ageMs: number) => row({ name: 'c', generation, heartbeat, status: 'failed', ageMs })
    const say = (ageMs: number) =>
      lab.say(b, a, { type: 'reply', ...envelope, exchange: 0, rows: [failed(ageMs)], deltas: [] })
    say(40_000)
    expect(ageAt()).toBe(40_000)
    say(100)
    expect(ageAt()).toBe(40_000)
    say(failedGraceMs)
    expect(ageAt()).toBe(40_000)
  })

  it('is not added if it failed `failedGraceMs` ago', () => {
    const lab = new Lab({ failedGraceMs })
    const [a, b] = [lab.add('a'), lab.add('b')]
    const deltas = [delta({ name: 'c', status: 'failed', ageMs: failedGraceMs })]
    lab.tell(a, b, ...deltas)
    expect(b.statuses).toEqual({})
  })
})

describe('a forgotten peer', () => {
  it('is not revived by old messages', () => {
    const { lab, a, b, c, early } = withOneDead()
    lab.run(failedGraceMs + 10_000)
    for (const { from, to, message } of early) if (to !== c && from !== to) lab.say(from, to, message)
    lab.deliverAll()
    expect([a.statuses, b.statuses]).toEqual([{ b: 'alive' }, { a: 'alive' }])
    expect(a.eventsOf('c')).toEqual(['joined', 'failed', 'forgotten'])
  })

  it('joins again when a newer heartbeat arrives', () => {
    const { lab, a, c } = withOneDead()
    lab.run(failedGraceMs + 10_000)
    c.up = true
    lab.run(20_000)
    expect(a.statuses.c).toBe('alive')
    expect(a.map('c')).toEqual({ k: 1 })
    expect(a.eventsOf('c')).toEqual(['joined', 'failed', 'forgotten', 'joined'])
  })
})

/**
 * The last node crashes with 20 KB of state. The second node forgets it after 20 s. The others remember it for 400 s and
 * gossip it for 200 s.
 */
const afterDeath = (count: number): { cluster: SimulatedCluster; dead: string } => {
  const names = Array.from({ length: count }, (_, i) => `n${i}`)
  const cluster: SimulatedCluster = new SimulatedCluster({ seed: 2, settings: { failedGraceMs: 400_000 } })
  for (const name of names) cluster.start(name, name === 'n1' ? { settings: { failedGraceMs: 20_000 } } : {})
  cluster.advanceBy(10_000)
  const last = names.at(-1) as string
  for (let i = 0; i < 20; i++) cluster.gossip(last).set(`k${i}`, 'x'.repeat(1000))
  cluster.advanceBy(10_000)
  cluster.crash(last)
  cluster.advanceBy(40_000)
  return { cluster, dead: `${last}:7000` }
}

describe('a node that forgets failed peers sooner than the others', () => {
  it.each([6, 12])('does not keep receiving their maps, among %d nodes', (count) => {
    const { cluster, dead } = afterDeath(count)
    expect(cluster.gossip('n0').peers.get(dead)?.status).toBe('failed')
    expect(cluster.gossip('n1').peers.has(dead)).toBe(false)
    let bytes = 0
    cluster.network.tap((message) => (bytes += messageBytes(message)))
    cluster.advanceBy(100_000)
    expect(cluster.gossip('n1').peers.has(dead)).toBe(false)
    expect(bytes / 100 / (count - 1)).toBeLessThan(1200)
  })

  it.each([6, 12])('still learns of a new node within 3 s, among %d nodes', (count) => {
    const { cluster, dead } = afterDeath(count)
    cluster.start('newcomer')
    const isKnown = () => differences(cluster).every((difference) => difference.includes(dead))
    expect(cluster.runUntil(isKnown, 3000)).toBeDefined()
  })
})
