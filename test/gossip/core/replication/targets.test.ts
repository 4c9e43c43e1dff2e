import { VirtualTimeScheduler } from 'rxjs'
import { directTargets } from '../../../../src/gossip/core/replication/pushes.js'
import { rumorTargets } from '../../../../src/gossip/core/replication/rumors.js'
import type { Status } from '../../../../src/gossip/core/state/messages/message.js'
import { delta } from '../support/make.js'
import { stateOn } from '../support/state.js'

const names = (count: number, from = 0): string[] => Array.from({ length: count }, (_, i) => `p${from + i}`)

/** Creates a node with `live` peers. `push` and `pushes` return the targets of its next rumor pushes. */
const cluster = (live: number, seed = 1) => {
  const clock = new VirtualTimeScheduler()
  const state = stateOn(clock, {}, seed)
  const { peers } = state
  const meet = (some: readonly string[]): void => some.forEach((name) => void peers.add(delta({ name })))
  meet(names(live))
  const nextTargets = rumorTargets(state)
  const push = (): string[] => nextTargets().map(({ name }) => name)
  const pushes = (count: number): string[] => Array.from({ length: count }, push).flat()
  const setStatus = (name: string, status: Status): void => peers.setStatus(peers.get(name)!, status)
  const forget = (name: string): void => peers.forget(peers.get(name)!)
  const waitEightRounds = (): void => {
    clock.frame += 8 * state.settings.roundIntervalMs
  }
  return { state, meet, push, pushes, setStatus, forget, waitEightRounds }
}

test('directTargets returns all live peers if there are at most 32, and otherwise the live children in the tree', () => {
  const { state, meet, setStatus } = cluster(32)
  const direct = (): string[] => directTargets(state).map(({ name }) => name)
  expect(direct()).toEqual(names(32))
  meet(names(8, 32))
  const [failed = ''] = direct()
  setStatus(failed, 'failed')
  expect(direct()).toHaveLength(8)
  expect(direct()).not.toContain(failed)
})

describe('rumor targets', () => {
  it('are used round-robin, so repeated pushes reach different peers', () => {
    const { push, pushes } = cluster(100)
    const first = pushes(4)
    expect(new Set(first).size).toBe(12)
    expect(pushes(4)).toEqual(first)
    expect(push()).toHaveLength(3)
  })

  it('cover every peer in a small cluster', () => {
    const { pushes } = cluster(7)
    expect(new Set(pushes(4))).toEqual(new Set(names(7)))
    expect(cluster(2).push()).toHaveLength(2)
    expect(cluster(0).push()).toEqual([])
  })

  it('differ between nodes that met their peers in the same order', () => {
    const first = new Set<string>()
    for (let seed = 1; seed <= 100; seed++) for (const name of cluster(12, seed * 7919).push()) first.add(name)
    expect(first.size).toBe(12)
  })

  it('include peers that joined early and late with equal probability [slow]', () => {
    const chosen = new Map<string, number>()
    const runs = 1500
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

  it('include a proportional share of new peers as old ones leave [slow]', () => {
    const runs = 200
    let fromNew = 0
    for (let seed = 1; seed <= runs; seed++) {
      const { forget, meet, push, pushes } = cluster(40, seed * 7919)
      for (let i = 0; i < 20; i++) {
        push()
        meet([`new${i}`])
        forget(`p${i}`)
      }
      fromNew += new Set(pushes(4).filter((name) => name.startsWith('new'))).size / 12
    }
    expect(Math.abs(fromNew / runs - 1 / 2)).toBeLessThan(0.04)
  })

  it('only partly change as the cluster grows', () => {
    const { meet, pushes } = cluster(50)
    const before = new Set(pushes(4))
    meet(names(25, 50))
    const kept = pushes(4).filter((name) => before.has(name))
    expect(kept.length).toBeGreaterThan(4)
    expect(kept.length).toBeLessThan(12)
  })

  it('are replaced when they are no longer alive', () => {
    const { setStatus, forget, pushes } = cluster(100)
    const [failed = '', gone = ''] = pushes(4)
    setStatus(failed, 'failed')
    forget(gone)
    const next = new Set(pushes(4))
    expect(next.size).toBe(12)
    for (const name of [failed, gone]) expect(next).not.toContain(name)
  })

  it.each([13, 16, 40])('are topped up to 12 when some of them fail in a cluster of %i peers', (live) => {
    for (let seed = 1; seed <= 20; seed++) {
      const { setStatus, pushes } = cluster(live, seed * 104_729)
      const gone = pushes(4).slice(0, Math.min(6, live - 12))
      for (const name of gone) setStatus(name, 'failed')
      const told = pushes(4)
      expect([told.length, new Set(told).size]).toEqual([12, 12])
      expect(pushes(4)).toEqual(told)
    }
  })

  it('include every live peer when fewer than 12 remain', () => {
    const { setStatus, pushes } = cluster(14)
    const gone = pushes(4).slice(0, 5)
    for (const name of gone) setStatus(name, 'failed')
    const told = pushes(3)
    expect(new Set(told).size).toBe(told.length)
    expect(told).toHaveLength(9)
    expect(pushes(3)).toEqual(told)
  })

  it('contain no duplicates if a peer fails and recovers between two pushes', () => {
    const { setStatus, meet, push, pushes } = cluster(7)
    push()
    setStatus('p2', 'failed')
    meet(['newcomer'])
    setStatus('p2', 'alive') // p2 now comes after the newcomer in the list of live peers
    expect(push()).toHaveLength(3)
    const told = pushes(8)
    expect(new Set(told)).toEqual(new Set([...names(7), 'newcomer']))
    for (const name of new Set(told)) expect(told.filter((other) => other === name)).toHaveLength(3)
  })

  it('rotate by one peer every eight rounds', () => {
    const { pushes, waitEightRounds } = cluster(40)
    let before = new Set(pushes(4))
    const ever = new Set(before)
    for (let i = 0; i < 200; i++) {
      waitEightRounds()
      const now = new Set(pushes(4))
      expect([...now].filter((name) => !before.has(name)).length).toBeLessThanOrEqual(1)
      now.forEach((name) => ever.add(name))
      before = now
    }
    expect(ever.size).toBe(40)
  })
})
