import type { Settings } from '../../../src/core/settings.js'
import { Lab } from '../../core/support/lab.js'
import type { LabNode } from '../../core/support/lab-node.js'
import { addressOf, row } from '../../core/support/make.js'
import { wallStartMs } from '../../core/support/settings.js'

const hour = 3_600_000
const failedGraceMs = 60_000

/** Three nodes that know each other; c holds a key. */
const cluster = (settings: Partial<Settings> = {}) => {
  const lab = new Lab({ failedGraceMs, ...settings })
  const nodes = lab.cluster('a', 'b', 'c')
  const [a, b, c] = nodes as [LabNode, LabNode, LabNode]
  lab.set(c, 'k', 'former')
  lab.set(c, 'gone', 1)
  lab.run(10_000)
  return { lab, a, b, c }
}

describe('a node that receives its own state back', () => {
  it('keeps its generation, however late the messages arrive', () => {
    const { lab, a, b, c } = cluster()
    const generations = [a, b, c].map(({ node }) => node.own.generation)
    for (const { from, to, message } of [...lab.sent]) if (from !== to) lab.say(from, to, message)
    lab.deliverAll()
    lab.run(60_000)
    expect([a, b, c].map(({ node }) => node.own.generation)).toEqual(generations)
    expect([a, b, c].flatMap(({ diagnostics }) => diagnostics)).toEqual([])
  })

  it('keeps its generation while peers resync its map', () => {
    const lab = new Lab({ maxMessageBytes: 2048, tombstoneGraceMs: 500 })
    const [a, b] = lab.cluster('a', 'b') as [LabNode, LabNode]
    const { generation } = a.node.own
    lab.run(3000)
    lab.reaches = () => false
    for (let i = 0; i < 30; i++) lab.set(a, `k${i}`, 'x'.repeat(150))
    lab.delete(a, 'k0')
    lab.run(2000)
    lab.reaches = () => true
    lab.run(10_000)
    expect(b.map('a')).toEqual(a.map('a'))
    expect(a.node.own.generation).toBe(generation)
  })
})

describe('a message with two rows about the receiver, of which the second is too new', () => {
  it('gets a valid reply although the receiver changes its generation', () => {
    const { lab, a, c } = cluster()
    for (let i = 0; i < 8; i++) lab.set(c, 'k', i)
    const { own } = c.node
    const { generation, maxVersion } = own
    const { name, address } = a.node.own
    const digest = { type: 'digest', cluster: 'test', exchange: 1, to: c.address, complete: false } as const
    const rows = [maxVersion - 1, maxVersion + 1].map((claimed) => row({ name: 'c', generation, maxVersion: claimed }))
    lab.wire = []
    lab.say(a, c, { ...digest, sender: { name, address, generation: a.node.own.generation }, rows })
    expect(own.generation).toBeGreaterThan(generation)
    expect(own.maxVersion).toBeLessThan(maxVersion - 1)
    lab.deliverAll() // by the real codec
    lab.run(5000)
    expect([a.map('c'), a.reported('refused-message')]).toEqual([c.map('c'), []])
  })
})

describe('a node whose clock went back before its restart', () => {
  const restart = (lab: Lab, former: LabNode): LabNode => {
    former.stop()
    const again = lab.add('c', { seeds: ['a'], wallOffsetMs: -hour })
    expect(again.node.own.generation).toBeLessThan(former.node.own.generation)
    lab.set(again, 'k', 'later')
    return again
  }
  const expectBack = (a: LabNode, b: LabNode, again: LabNode): void => {
    expect([a.statuses.c, b.statuses.c]).toEqual(['alive', 'alive'])
    expect([a.map('c'), b.map('c')]).toEqual([{ k: 'later' }, { k: 'later' }])
    expect(again.reported('generation-raised')).toHaveLength(1)
    expect(again.reported('name-conflict')).toEqual([])
  }

  it('replaces its earlier process while peers see that one as alive', () => {
    const { lab, a, b, c } = cluster({ rumorFanout: 3 })
    const again = restart(lab, c)
    lab.run(8000)
    expectBack(a, b, again)
    expect(a.eventsOf('c')).toEqual(['joined', 'restarted'])
  })

  it.each([
    ['after peers declared it failed', 20_000],
    ['after peers stopped gossiping it', failedGraceMs * 0.75],
    ['after peers forgot it', failedGraceMs + 15_000],
  ])('replaces its earlier process %s', (_, awayMs) => {
    const { lab, a, b, c } = cluster()
    c.stop()
    lab.run(awayMs)
    const again = restart(lab, c)
    lab.run(8000)
    expectBack(a, b, again)
  })
})

describe('a machine without a battery, whose clock starts in 1970', () => {
  it('rejoins under its name', () => {
    const { lab, a, b, c } = cluster()
    c.stop()
    const again = lab.add('c', { seeds: ['a'], wallOffsetMs: -wallStartMs })
    lab.set(again, 'k', 'later')
    lab.run(20_000)
    expect([a.statuses.c, b.statuses.c]).toEqual(['alive', 'alive'])
    expect([a.map('c'), b.map('c')]).toEqual([{ k: 'later' }, { k: 'later' }])
  })
})

describe('a process that starts with the generation of an earlier one', () => {
  it('raises it, because peers know versions that it has not written', () => {
    const { lab, a, b, c } = cluster()
    c.stop()
    const again = lab.add('c', { seeds: ['a'], generation: c.node.own.generation })
    lab.set(again, 'k', 'later')
    lab.run(8000)
    expect(again.node.own.generation).toBeGreaterThan(c.node.own.generation)
    expect([a.map('c'), b.map('c')]).toEqual([{ k: 'later' }, { k: 'later' }])
  })
})

describe('a name that peers know at another address', () => {
  it('is taken over from a dead process with a later clock', () => {
    const { lab, a, b, c } = cluster()
    c.stop()
    const again = lab.add('c', { seeds: ['a'], address: addressOf('new-c'), wallOffsetMs: -hour })
    lab.set(again, 'k', 'later')
    lab.run(30_000)
    expect([a.statuses.c, b.statuses.c, again.up]).toEqual(['alive', 'alive', true])
    expect(a.map('c')).toEqual({ k: 'later' })
    expect(a.node.peers.get('c')?.address).toEqual(addressOf('new-c'))
  })

  it('is taken over from a dead process whose last heartbeats arrive late', () => {
    const { lab, a, b, c } = cluster({ suspectPhi: 100, evaluationIntervalMs: 500 }) // b is slow to declare failures
    lab.reaches = (from, to) => from !== a && to !== a
    lab.run(6000) // only b hears of the last of it
    c.stop()
    lab.reaches = (from, to) => from !== b && to !== b
    const again = lab.add('c', { seeds: ['a'], address: addressOf('new-c'), wallOffsetMs: -hour })
    lab.run(9000)
    lab.reaches = () => true
    lab.run(40_000)
    expect([a.statuses.c, b.statuses.c, again.up]).toEqual(['alive', 'alive', true])
    expect(again.reported('name-conflict')).toEqual([])
  })

  it('is given up to a live process, even an unreachable one', () => {
    const { lab, a, c } = cluster()
    const double = lab.add('c', { seeds: ['a'], address: addressOf('other-c') })
    lab.reaches = (from, to) => ![c, double].includes(from) || ![c, double].includes(to)
    lab.run(120_000)
    expect([c.up, double.up]).toEqual([false, true])
    expect(a.eventsOf('c')).toEqual(['joined', 'restarted'])
  })
})

describe('a process that starts under the name of a live node', () => {
  const elsewhere = { address: addressOf('other-c') }

  it.each(['a', 'b', 'c'])('stops, and nobody notices more than a diagnostic: it asks %s first', (seed) => {
    const { lab, a, b, c } = cluster()
    const double = lab.add('c', { seeds: [seed], ...elsewhere })
    lab.set(double, 'k', 'double')
    lab.run(3000)
    expect([c.up, double.up]).toEqual([true, false])
    expect([a, b].map((node) => node.eventsOf('c'))).toEqual([['joined'], ['joined']])
    expect(a.map('c')).toEqual({ k: 'former', gone: 1 })
    for (const node of [a, b, c, double]) expect(node.reported('name-conflict')).toHaveLength(1)
    expect(a.reported('name-conflict')[0]?.message).toMatch(/two processes use the name c: the one at c:\d+ keeps it/)
  })

  it('stops also if its clock is behind', () => {
    const { lab, a, c } = cluster()
    const double = lab.add('c', { seeds: ['a'], wallOffsetMs: -hour, ...elsewhere })
    lab.run(3000)
    expect([c.up, double.up, a.eventsOf('c')]).toEqual([true, false, ['joined']])
  })

  it('stops also if the live node has met nobody yet', () => {
    const lab = new Lab()
    const first = lab.add('c')
    lab.run(5000)
    const double = lab.add('c', { seeds: ['c'], ...elsewhere })
    lab.run(3000)
    expect([first.up, double.up]).toEqual([true, false])
  })

  it('one of two that start together stops', () => {
    const { lab, c } = cluster()
    c.stop()
    lab.run(20_000)
    const both = [
      lab.add('c', { seeds: ['a'], ...elsewhere }),
      lab.add('c', { seeds: ['b'], address: addressOf('c3') }),
    ]
    lab.run(20_000)
    expect(both.filter(({ up }) => up)).toHaveLength(1)
  })
})

describe('a process that comes back at a new address', () => {
  it.each(['refuses', 'is silent'])(
    'takes its name over, after a tolerated pause at the latest: the old address %s',
    (how) => {
      const { lab, a, b, c } = cluster()
      c.stop()
      const again = lab.add('c', { seeds: ['a'], address: addressOf('new-c') })
      lab.set(again, 'k', 'later')
      while (!lab.sent.some(({ from }) => from === again)) lab.run(10)
      if (how === 'refuses') lab.step(again, { kind: 'unreachable', address: c.address, detail: 'refused' })
      lab.run(how === 'refuses' ? 1000 : 6000)
      for (const node of [a, b]) {
        expect(node.node.peers.get('c')?.address).toEqual(addressOf('new-c'))
        const mayFail = how === 'is silent' // the wait is as long as the detection of a failure
        expect(node.eventsOf('c').filter((kind) => !mayFail || kind !== 'failed')).toEqual(['joined', 'restarted'])
        expect(node.diagnostics).toEqual([])
      }
      expect(a.map('c')).toEqual({ k: 'later' })
    },
  )

  it('takes it over also if another node has its old address now', () => {
    const { lab, a, c } = cluster()
    c.stop()
    lab.add('d', { seeds: ['a'], address: addressOf('c') })
    lab.run(1000)
    const again = lab.add('c', { seeds: ['a'], address: addressOf('new-c') })
    lab.run(2000)
    expect([again.up, a.eventsOf('c')]).toEqual([true, ['joined', 'failed', 'restarted']])
  })
})

describe('a process that was frozen while its replacement started', () => {
  it('stops when it resumes', () => {
    const { lab, a, c } = cluster()
    c.up = false
    lab.run(20_000)
    const replacement = lab.add('c', { seeds: ['a'], address: addressOf('new-c') })
    lab.set(replacement, 'k', 'replacement')
    lab.run(20_000)
    c.up = true
    lab.run(5000)
    expect([c.up, replacement.up]).toEqual([false, true])
    expect(a.map('c')).toEqual({ k: 'replacement' })
    expect(a.eventsOf('c')).toEqual(['joined', 'failed', 'restarted'])
  })
})

describe('a machine that was cloned while its node ran', () => {
  it('ends up with only one running copy of the node', () => {
    const { lab, a, c } = cluster()
    const { generation } = c.node.own
    const clone = lab.add('c', { seeds: ['a'], address: addressOf('clone'), generation })
    lab.run(40_000)
    expect([c, clone].filter(({ up }) => up)).toHaveLength(1)
    expect(a.statuses.c).toBe('alive')
  })
})
