import type { Settings } from '../../../src/core/settings.js'
import { Lab } from '../../core/support/lab.js'
import type { LabNode } from '../../core/support/lab-node.js'
import { delta, row } from '../../core/support/make.js'
import { generationAt } from '../../core/support/settings.js'

const cluster = (names: readonly string[], rumorFanout = 0, settings: Partial<Settings> = {}) => {
  const lab = new Lab({ rumorFanout, ...settings })
  const nodes = lab.cluster(...names)
  lab.run(15_000)
  return { lab, nodes }
}

const failures = ({ events }: LabNode): string[] => events.flatMap((e) => (e.kind === 'failed' ? [e.peer] : []))

describe('a peer that stops', () => {
  it('fails within seconds, with evidence, and recovers with a newer heartbeat', () => {
    const { lab, nodes } = cluster(['a', 'b', 'c'])
    const [a, , c] = nodes as [LabNode, LabNode, LabNode]
    const stoppedMs = lab.nowMs
    c.paused = true
    while (failures(a).length === 0) lab.run(100)
    expect(lab.nowMs - stoppedMs).toBeLessThan(15_000)
    const verdict = a.events.at(-1)!
    expect(verdict).toMatchObject({ kind: 'failed', peer: 'c', generation: c.node.own.generation })
    if (verdict.kind !== 'failed') throw new Error('no verdict')
    expect(verdict.phi).toBeGreaterThan(lab.settings.suspectPhi)
    expect(verdict.silentForMs).toBeGreaterThan(1000)
    lab.run(20_000)
    c.paused = false
    lab.run(10_000)
    expect(a.eventsOf('c')).toEqual(['joined', 'failed', 'recovered'])
  })
})

describe('a node that was paused', () => {
  it.each([5_000, 60_000])('declares no peer failed for that time: %i ms', (pauseMs) => {
    const { lab, nodes } = cluster(['a', 'b', 'c', 'd'])
    const stopped = nodes[3]!
    stopped.paused = true
    lab.run(pauseMs)
    stopped.paused = false
    lab.run(15_000)
    expect(failures(stopped)).toEqual([])
    expect(stopped.statuses).toEqual({ a: 'alive', b: 'alive', c: 'alive' })
    expect(stopped.reported('own-pause').length).toBeGreaterThan(0)
    for (const node of nodes.slice(0, 3)) expect(node.statuses.d).toBe('alive')
  })

  it('still detects a peer that crashed meanwhile', () => {
    const { lab, nodes } = cluster(['a', 'b', 'c'])
    nodes[2]!.paused = true
    nodes[1]!.stop()
    lab.run(20_000)
    nodes[2]!.paused = false
    lab.run(20_000)
    expect(nodes[2]!.statuses).toEqual({ a: 'alive', b: 'failed' })
  })
})

describe('a digest row with the status `failed`', () => {
  it('updates the heartbeat, but neither revives the peer nor keeps it alive', () => {
    const { lab, nodes } = cluster(['a', 'b', 'c'])
    const [a, b, c] = nodes as [LabNode, LabNode, LabNode]
    c.stop()
    const { generation } = c.node.own
    for (let second = 0; second < 30; second++) {
      lab.run(1000)
      const heartbeat = 1000 + second
      const rows = [row({ name: 'c', generation, heartbeat, status: 'failed', ageMs: 10 })]
      lab.say(b, a, { type: 'reply', cluster: 'test', sender: b.sender, exchange: 0, rows, deltas: [] })
    }
    expect(a.node.peers.get('c')).toMatchObject({ status: 'failed', heartbeat: 1029 })
    expect(a.eventsOf('c')).toEqual(['joined', 'failed'])
  })
})

describe('a newcomer', () => {
  const introduced = (status: 'failed' | 'left') => {
    const lab = new Lab()
    const [a, b] = [lab.add('a'), lab.add('b')]
    const say = (heartbeat: number, now: 'alive' | 'failed' | 'left') => {
      const c = delta({
        name: 'c',
        generation: generationAt(0),
        heartbeat,
        status: now,
        ageMs: now === 'alive' ? 0 : 5,
      })
      lab.tell(a, b, c)
    }
    say(10, status)
    return { b, say }
  }

  it('hides a peer that is introduced as failed until its heartbeat rises', () => {
    const { b, say } = introduced('failed')
    expect([b.statuses, b.events]).toEqual([{ c: 'failed' }, []])
    say(10, 'alive')
    say(9, 'alive')
    expect([b.statuses, b.events]).toEqual([{ c: 'failed' }, []])
    say(11, 'alive')
    expect([b.statuses, b.eventsOf('c')]).toEqual([{ c: 'alive' }, ['joined']])
  })

  it('counts the node that reported a failed restart as a witness', () => {
    const lab = new Lab()
    const [a, b] = [lab.add('a'), lab.add('b')]
    lab.tell(a, b, delta({ name: 'c', generation: generationAt(0) }))
    lab.tell(a, b, delta({ name: 'c', generation: generationAt(1), status: 'failed', ageMs: 5 }))
    expect(b.eventsOf('c')).toEqual(['joined', 'restarted', 'failed'])
    const failed = b.events.find((event) => event.kind === 'failed')
    expect(failed?.evidence).toEqual({
      unanswered: 0,
      refused: 0,
      witnesses: 1,
      accusers: 0,
      unansweredBy: [],
      unreachableFrom: [],
    })
    expect(failed?.phi).toBeGreaterThanOrEqual(3)
  })

  it('never revives a generation that was introduced as left', () => {
    const { b, say } = introduced('left')
    say(99, 'alive')
    expect([b.statuses, b.events]).toEqual([{ c: 'left' }, []])
  })
})

describe('a peer that leaves', () => {
  it.each([0, 3])('is seen as left by all, never as failed: fanout %i', (rumorFanout) => {
    const { lab, nodes } = cluster(['a', 'b', 'c', 'd', 'e', 'f', 'g'], rumorFanout, { goodbyeFanout: 4 })
    const leaving = nodes[6]!
    lab.leave(leaving)
    lab.deliverAll()
    leaving.stop()
    const told = nodes.filter(({ statuses }) => statuses.g === 'left')
    expect(told.length).toBeGreaterThanOrEqual(lab.settings.goodbyeFanout)
    lab.run(8000)
    for (const node of nodes.slice(0, 6)) expect(node.eventsOf('g')).toEqual(['joined', 'left'])
    lab.run(lab.settings.failedGraceMs)
    for (const node of nodes.slice(0, 6)) expect(node.eventsOf('g')).toEqual(['joined', 'left', 'forgotten'])
  })

  it('returns only with a new generation', () => {
    const { lab, nodes } = cluster(['a', 'b', 'c'], 3)
    const before = [...lab.sent]
    const leaving = nodes[2]!
    lab.leave(leaving)
    lab.deliverAll()
    leaving.stop()
    for (const { from, to, message } of before) if (to !== leaving && from !== to) lab.say(from, to, message)
    lab.deliverAll()
    expect(nodes[0]!.statuses.c).toBe('left')
    lab.add('c', { seeds: ['a'] })
    lab.run(5000)
    expect(nodes[0]!.eventsOf('c')).toEqual(['joined', 'left', 'restarted'])
  })
})

describe('a failure', () => {
  /** A peer is declared failed; then this node is paused, and reads the peer's last heartbeat, which it had not heard. */
  const afterPause = (pauseMs: number): string[] => {
    const { lab, nodes } = cluster(['a', 'b', 'c'])
    const [a, b, c] = nodes as [LabNode, LabNode, LabNode]
    lab.reaches = (_, to) => to !== a
    lab.run(1000)
    const { heartbeat, generation } = c.node.own
    expect(a.node.peers.get('c')?.heartbeat).toBeLessThan(heartbeat)
    c.stop()
    lab.reaches = () => true
    const isAlive = delta({ name: 'b', address: b.node.own.address, generation: b.node.own.generation, heartbeat: 1 })
    lab.reaches = (from, to) => from === a || to !== a // a keeps receiving from b, so that it does not count as isolated
    while (a.statuses.c === 'alive') {
      lab.run(100)
      lab.tell(b, a, isAlive)
    }
    a.paused = true
    lab.advance(pauseMs)
    a.paused = false
    lab.step(a, { kind: 'evaluation' })
    const last = row({ name: 'c', generation, heartbeat })
    const rows = { complete: false, rows: [last] }
    lab.say(b, a, { type: 'digest', cluster: 'test', sender: b.sender, exchange: 1, to: 'a:1', ...rows })
    return a.eventsOf('c')
  }

  it.each([100, 4000])('is not undone by an older heartbeat, even after a pause of %i ms', (pauseMs) => {
    expect(afterPause(pauseMs)).toEqual(['joined', 'failed'])
  })

  // The probes take more than a second. The suspicion then expires after 6 s, because no other node can confirm it.
  it('takes longer at an isolated node, even if the node reaches itself through a seed', () => {
    for (let seed = 1; seed <= 20; seed++) {
      const lab = new Lab({}, seed * 1000)
      const a = lab.add('a', { seeds: ['a', 'b'] })
      for (const name of ['b', 'c', 'd', 'e']) lab.add(name, { seeds: ['a'] })
      lab.run(30_000)
      const cutMs = lab.nowMs
      lab.reaches = (from, to) => from === to || (from !== a && to !== a)
      while (a.events.every(({ kind }) => kind !== 'failed')) lab.run(100)
      const tookMs = lab.nowMs - cutMs
      expect(tookMs).toBeGreaterThan(6000)
      expect(tookMs).toBeLessThan(14_000)
    }
  })
})
