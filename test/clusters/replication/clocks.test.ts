import { farFutureMs, makeGeneration } from '../../../src/core/generation.js'
import { Lab } from '../../core/support/lab.js'
import type { LabNode } from '../../core/support/lab-node.js'
import { delta, row, set } from '../../core/support/make.js'
import { wallStartMs } from '../../core/support/settings.js'

const year = 365 * 86_400_000

describe('a node with a wrong wall clock', () => {
  it.each([2, -2, 40, -40])('joins like any other if the clock is off by %i years', (years) => {
    const lab = new Lab()
    const [a] = lab.cluster('a', 'b', 'c') as [LabNode]
    lab.run(5000)
    const wrong = lab.add('wrong', { wallOffsetMs: years * year, seeds: ['a'] })
    lab.set(wrong, 'k', 1)
    lab.run(5000)
    expect(a.map('wrong')).toEqual({ k: 1 })
    expect(wrong.statuses).toEqual({ a: 'alive', b: 'alive', c: 'alive' })
  })

  it('is ignored, and reported once, if the clock is more than 100 years ahead', () => {
    const lab = new Lab()
    const a = lab.add('a')
    lab.add('wrong', { wallOffsetMs: 101 * year, seeds: ['a'] })
    lab.run(20_000)
    expect(a.statuses).toEqual({})
    expect(a.reported('far-future-generation')).toMatchObject([{ peer: 'wrong' }])
  })
})

describe('two of three nodes whose clocks were two years ahead', () => {
  it.each([
    ['at once', 0, {}],
    ['after they were declared failed', 20_000, {}],
    ['after they were forgotten', 40_000, { failedGraceMs: 20_000 }],
  ])('rejoin within 10 s if they restart with correct clocks %s', (_, awayMs, settings) => {
    const lab = new Lab(settings)
    const seeds = ['a', 'b']
    const a = lab.add('a', { seeds })
    const ahead = ['b', 'c'].map((name) => lab.add(name, { wallOffsetMs: 2 * year, seeds }))
    lab.run(15_000)
    for (const node of ahead) node.wallOffsetMs = 0
    for (const node of ahead) {
      node.stop()
      lab.run(awayMs)
      lab.set(lab.add(node.name, { seeds }), 'back', true)
      lab.run(10_000)
      expect(a.map(node.name)).toEqual({ back: true })
    }
    expect(a.statuses).toEqual({ b: 'alive', c: 'alive' })
  })
})

describe('a wall clock that steps on a running node', () => {
  it.each([
    ['forwards', 2 * year],
    ['backwards', -2 * year],
  ])('%s fails no peer and delays no write', (_, step) => {
    const lab = new Lab()
    const nodes = lab.cluster('a', 'b', 'c', 'd', 'e', 'f')
    lab.run(10_000)
    const stepped = nodes[1]!
    stepped.wallOffsetMs += step
    lab.set(nodes[5]!, 'k', 'after the step')
    lab.run(10_000)
    expect(stepped.map('f')).toEqual({ k: 'after the step' })
    for (const node of nodes) expect(node.events.filter(({ kind }) => kind !== 'joined')).toEqual([])
    lab.set(stepped, 'k', 'from the stepped one')
    lab.run(10_000)
    expect(nodes[5]!.map('b')).toEqual({ k: 'from the stepped one' })
  })
})

describe('a forged message about the node itself', () => {
  const forge = (): { lab: Lab; a: LabNode; b: LabNode; c: LabNode } => {
    const lab = new Lab()
    const [a, b, c] = lab.cluster('a', 'b', 'c') as [LabNode, LabNode, LabNode]
    lab.run(10_000)
    return { lab, a, b, c }
  }

  it.each([
    ['two years ahead', makeGeneration(wallStartMs + 2 * year, () => 0)],
    ['the highest that peers accept', makeGeneration(wallStartMs + 10_000 + farFutureMs, () => 0.9999)],
    ['the largest safe integer', Number.MAX_SAFE_INTEGER],
  ])('does not lock the node out if its generation is %s', (_, generation) => {
    const { lab, a, b, c } = forge()
    const forged = delta({ name: 'b', generation, heartbeat: 5, entries: [set(1, 'k')] })
    for (const to of [a, b]) lab.tell(c, to, forged)
    lab.set(b, 'k', 'honest')
    lab.run(40_000)
    expect(a.statuses).toEqual({ b: 'alive', c: 'alive' })
    expect(a.map('b')).toEqual({ k: 'honest' })
  })

  it('with an unreachable heartbeat does no lasting harm', () => {
    const { lab, a, b, c } = forge()
    const forged = row({ name: 'b', generation: b.node.own.generation, heartbeat: Number.MAX_SAFE_INTEGER })
    for (const to of [a, c]) {
      lab.say(c, to, { type: 'reply', cluster: 'test', sender: c.sender, exchange: 0, rows: [forged], deltas: [] })
    }
    lab.run(40_000)
    expect([a.statuses.b, c.statuses.b]).toEqual(['alive', 'alive'])
    expect(b.reported('generation-raised')).toHaveLength(1)
  })
})

describe('expiring values of a node whose wall clock steps forward', () => {
  const stepped = (stepMs: number) => {
    const lab = new Lab()
    const [owner, peer] = lab.cluster('owner', 'peer') as [LabNode, LabNode]
    lab.run(3000)
    lab.set(owner, 'tag', 1, 60_000)
    lab.set(owner, 'lasting', 1)
    lab.run(1000)
    owner.wallOffsetMs += stepMs
    lab.run(5000)
    return { lab, owner, peer }
  }

  it.each([1500, 30_000])('are not emitted again after a step of %i ms, and expire once', (stepMs) => {
    const { lab, owner, peer } = stepped(stepMs)
    expect(peer.updatesOf('owner')).toEqual(['set tag@1', 'set lasting@2'])
    lab.run(54_000 - stepMs + 500)
    expect([owner.map('owner'), peer.map('owner')]).toEqual([{ lasting: 1 }, { lasting: 1 }])
    lab.run(40_000)
    expect(peer.updatesOf('owner').slice(2)).toEqual(['expired tag@3'])
  })

  it('expire on all nodes at once if the step exceeds their remaining time', () => {
    expect(stepped(year).peer.updatesOf('owner')).toEqual(['set tag@1', 'set lasting@2', 'expired tag@3'])
  })
})
