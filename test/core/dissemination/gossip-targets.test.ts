import { GossipTargets } from '../../../src/core/replication/rumor-targets.js'
import { Parts } from '../support/context.js'

const names = (count: number, from = 0): string[] => Array.from({ length: count }, (_, i) => `p${from + i}`)

/** A node with `live` peers, and functions that return the targets of its pushes. */
const cluster = (live: number, seed = 1) => {
  const parts = new Parts({ rumorFanout: 3 }, seed)
  const meet = (some: readonly string[]): void => some.forEach((name) => void parts.meet(name))
  meet(names(live))
  const gossipTargets = new GossipTargets(parts.context, parts.peers)
  const push = (): string[] => gossipTargets.next().map(({ name }) => name)
  const pushes = (count: number): string[] => Array.from({ length: count }, push).flat()
  /** Lets eight rounds pass, in which all peers but the silent ones are heard. */
  const wait = (silent: readonly string[] = []): void => {
    parts.nowMs += 8 * parts.context.settings.roundIntervalMs
    for (const peer of parts.peers.live) if (!silent.includes(peer.name)) peer.acknowledged(parts.nowMs)
  }
  return { parts, meet, push, pushes, wait }
}

describe('gossip targets', () => {
  it('take turns, so that repeated pushes reach different peers', () => {
    const { push, pushes } = cluster(100)
    const first = pushes(4)
    expect(new Set(first).size).toBe(12)
    expect(pushes(4)).toEqual(first)
    expect(push()).toHaveLength(3)
  })

  it('are all peers in a small cluster', () => {
    const { pushes } = cluster(7)
    expect(new Set(pushes(4))).toEqual(new Set(names(7)))
    expect(cluster(2).push()).toHaveLength(2)
    expect(cluster(0).push()).toEqual([])
  })

  it('differ between nodes that met their peers in the same order', () => {
    const first = new Set<string>()
    for (let seed = 1; seed <= 100; seed++) {
      const parts = new Parts({ rumorFanout: 3 }, seed * 7919)
      for (let i = 0; i < 12; i++) parts.meet(`n${i}`)
      for (const { name } of new GossipTargets(parts.context, parts.peers).next()) first.add(name)
    }
    expect(first.size).toBe(12)
  })

  it('include early and late peers with equal probability', () => {
    const chosen = new Map<string, number>()
    const runs = 3000
    for (let seed = 1; seed <= runs; seed++) {
      const { meet, push, pushes } = cluster(10, seed * 7919)
      for (let joined = 10; joined < 60; joined += 5) {
        push()
        meet(names(5, joined))
      }
      for (const name of new Set(pushes(4))) chosen.set(name, (chosen.get(name) ?? 0) + 1)
    }
    for (const name of names(60)) expect(Math.abs((chosen.get(name) ?? 0) / runs - 12 / 60)).toBeLessThan(0.04)
  })

  it('include their share of new peers while others leave', () => {
    const runs = 600
    let fromNew = 0
    for (let seed = 1; seed <= runs; seed++) {
      const { parts, meet, push, pushes } = cluster(40, seed * 7919)
      for (let i = 0; i < 20; i++) {
        push()
        meet([`new${i}`])
        parts.peers.remove(`p${i}`)
      }
      fromNew += new Set(pushes(4).filter((name) => name.startsWith('new'))).size / 12
    }
    expect(Math.abs(fromNew / runs - 1 / 2)).toBeLessThan(0.04)
  })

  it('change little while the cluster grows', () => {
    const { meet, pushes } = cluster(50)
    const before = new Set(pushes(4))
    meet(names(25, 50))
    const kept = pushes(4).filter((name) => before.has(name))
    expect(kept.length).toBeGreaterThan(4)
    expect(kept.length).toBeLessThan(12)
  })

  it('are replaced when they are no longer alive', () => {
    const { parts, pushes } = cluster(100)
    const [failed = '', gone = ''] = pushes(4)
    parts.peers.get(failed)?.setStatus('failed', 0, 0)
    parts.peers.remove(gone)
    const next = new Set(pushes(4))
    expect(next.size).toBe(12)
    for (const name of [failed, gone]) expect(next).not.toContain(name)
  })

  it.each([13, 16, 40])('are refilled to twelve of %i when half of them are gone', (live) => {
    for (let seed = 1; seed <= 20; seed++) {
      const { parts, pushes } = cluster(live, seed * 104_729)
      const gone = pushes(4).slice(0, Math.min(6, live - 12))
      for (const name of gone) parts.peers.get(name)?.setStatus('failed', 0, 0)
      const told = pushes(4)
      expect([told.length, new Set(told).size]).toEqual([12, 12])
      expect(pushes(4)).toEqual(told)
    }
  })

  it('are all live peers if there are too few', () => {
    const { parts, pushes } = cluster(14)
    const gone = pushes(4).slice(0, 5)
    for (const name of gone) parts.peers.get(name)?.setStatus('failed', 0, 0)
    const told = pushes(3)
    expect(new Set(told).size).toBe(told.length)
    expect(told).toHaveLength(9)
    expect(pushes(3)).toEqual(told)
  })

  it('have no duplicate if a peer fails and recovers between two pushes', () => {
    const { parts, meet, push, pushes } = cluster(7)
    push()
    parts.peers.get('p2')?.setStatus('failed', 0, 0)
    meet(['newcomer'])
    parts.peers.get('p2')?.setStatus('alive', 0, 0) // p2 now follows the newcomer among the live peers
    expect(push()).toHaveLength(3)
    const told = pushes(8)
    expect(new Set(told)).toEqual(new Set([...names(7), 'newcomer']))
    for (const name of new Set(told)) expect(told.filter((other) => other === name)).toHaveLength(3)
  })

  it('rotate by one peer every eight rounds', () => {
    const { pushes, wait } = cluster(40)
    let before = new Set(pushes(4))
    const ever = new Set(before)
    for (let i = 0; i < 200; i++) {
      wait()
      const now = new Set(pushes(4))
      expect([...now].filter((name) => !before.has(name)).length).toBeLessThanOrEqual(1)
      now.forEach((name) => ever.add(name))
      before = now
    }
    expect(ever.size).toBe(40)
  })

  it.each([
    [6, 6],
    [7, 0],
  ])('are replaced only if most are silent: of %i silent ones, %i stay', (count, staying) => {
    const { pushes, wait } = cluster(1000)
    const silent = pushes(4).slice(-count)
    wait(silent)
    expect(pushes(4).filter((name) => silent.includes(name))).toHaveLength(staying)
  })

  it('skip the rotation if a target is gone anyway', () => {
    const { parts, pushes, wait } = cluster(1000)
    const before = pushes(4)
    parts.peers.remove(before[5]!)
    wait()
    const now = pushes(4)
    expect(before.filter((name) => !now.includes(name))).toEqual([before[5]])
  })
})
