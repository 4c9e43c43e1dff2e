import type { Delta, DigestRow } from '../../../src/core/state/messages/message.js'
import { addressOf, delta, row } from '../support/make.js'
import { makeIdentity, Parts } from '../support/context.js'
import { generationAt } from '../support/settings.js'

const make = () => {
  const parts = new Parts()
  const { own } = parts
  own.heartbeat = 10
  own.set({ key: 'k', value: 1, deadlineMs: Infinity, bytes: 10 }, 0)
  own.maxVersion = 5
  own.gcVersion = 2
  const identity = makeIdentity(parts.context)
  const said = { name: 'me', generation: own.generation, heartbeat: 10, gcVersion: 2 }
  const hear = {
    row: (more: Partial<DigestRow>) => identity.heard(row({ ...said, maxVersion: 5, ...more })),
    delta: (more: Partial<Delta>) => identity.heard(delta({ ...said, senderMaxVersion: 5, ...more })),
  }
  /** A heartbeat each second, in which somebody speaks. */
  const watch = (seconds: number, speak: (second: number) => void): void => {
    for (let second = 1; second <= seconds; second++) {
      parts.nowMs = second * 1000
      speak(second)
      identity.tick()
    }
  }
  return { parts, own, identity, hear, watch, first: own.generation }
}

const laterRun = { generation: generationAt(5), heartbeat: 3 }
const elsewhere = { ...laterRun, address: addressOf('other') }

describe('a node that receives gossip about its own name', () => {
  it.each<[string, Partial<DigestRow>]>([
    ['an equal echo', {}],
    ['an older echo', { heartbeat: 3, maxVersion: 1, gcVersion: 0 }],
    ['an echo that calls this node failed', { status: 'failed', ageMs: 100 }],
    ['a resync of the own map, with its goal in the gc column', { maxVersion: 1, gcVersion: 5 }],
    ['an earlier run, however far it came', { generation: generationAt(-5), heartbeat: 99, maxVersion: 99 }],
  ])('ignores %s', (_, said) => {
    const { own, hear, first, parts } = make()
    hear.row(said)
    hear.delta(said)
    expect([own.generation, own.maxVersion, parts.effects]).toEqual([first, 5, []])
  })

  it.each<[string, Partial<DigestRow>]>([
    ['heartbeat', { heartbeat: 11 }],
    ['max version', { maxVersion: 6 }],
    ['gc version', { gcVersion: 6 }],
  ])('raises its generation if a peer reports a %s that it never had', (_, said) => {
    const { own, hear, first, parts } = make()
    hear.row(said)
    expect(own.generation).toBeGreaterThan(first)
    expect(parts.diagnostics.map(({ kind }) => kind)).toEqual(['generation-raised'])
    expect(parts.diagnostics[0]?.message).toMatch(
      /; if it is frequent, look at the clock and at the option "advertise"$/,
    )
  })

  it("raises its generation if a delta's sender has a higher max version", () => {
    const { own, hear, first } = make()
    hear.delta({ senderMaxVersion: 6, toVersion: 5 })
    expect(own.generation).toBeGreaterThan(first)
  })

  it('replaces a higher generation at its own address at once, and publishes its map again', () => {
    const { own, hear } = make()
    hear.delta(laterRun)
    expect(own.generation).toBeGreaterThan(laterRun.generation)
    expect(own.maxVersion).toBe(1)
    expect(own.entries.get('k')).toMatchObject({ version: 1, value: 1 })
  })

  it('raises its generation at most once for one message', () => {
    const { own, hear, parts } = make()
    for (let day = 1; day <= 5; day++) hear.delta({ generation: generationAt(day * 86_400_000), heartbeat: 3 })
    expect(parts.diagnostics.map(({ kind }) => kind)).toEqual(['generation-raised'])
    expect(own.generation).toBeGreaterThan(generationAt(86_400_000))
  })

  it('keeps its name if a peer overstates its heartbeat again and again', () => {
    const { own, hear, identity, parts } = make()
    for (let second = 1; second <= 20; second++) {
      parts.nowMs = second * 1000
      hear.row({ generation: own.generation, heartbeat: own.heartbeat + 3 })
    }
    expect(identity.yielded).toBe(false)
    expect(parts.diagnostics.map(({ kind }) => kind)).toEqual([
      'generation-raised',
      'generation-raised',
      'generation-raised',
    ])
    parts.nowMs = 70_000
    hear.row({ generation: own.generation, heartbeat: own.heartbeat + 3 })
    expect(parts.diagnostics).toHaveLength(4)
  })

  it('keeps its generation after it has left', () => {
    const { own, hear, first } = make()
    own.leave(0)
    hear.delta(laterRun)
    hear.row({ heartbeat: 99 })
    expect(own.generation).toBe(first)
  })
})

describe('a node that learns of a later process with its name at another address', () => {
  it('does not raise its generation at once', () => {
    const { own, hear, first } = make()
    hear.delta(elsewhere)
    hear.row(laterRun)
    expect(own.generation).toBe(first)
  })

  it('raises its generation if the other heartbeat does not rise', () => {
    const { own, hear, watch, identity } = make()
    watch(13, () => hear.delta(elsewhere))
    expect(own.generation).toBeGreaterThan(laterRun.generation)
    expect(identity.yielded).toBe(false)
  })

  it('keeps its name if the other heartbeat rises only in the first seconds', () => {
    const { hear, watch, identity } = make()
    watch(13, (second) => hear.delta({ ...elsewhere, heartbeat: Math.min(6, 3 + second) }))
    expect(identity.yielded).toBe(false)
  })

  it('keeps its name if peers report the other process as failed', () => {
    const { hear, watch, identity } = make()
    watch(13, (second) => hear.row({ ...laterRun, heartbeat: 3 + second, status: 'failed' }))
    expect(identity.yielded).toBe(false)
  })

  it('ignores it if the generation is more than 100 years ahead', () => {
    const { own, hear, watch, identity, first } = make()
    watch(13, () => hear.delta({ ...elsewhere, generation: Number.MAX_SAFE_INTEGER }))
    expect([identity.yielded, own.generation]).toEqual([false, first])
  })

  it('probes the process once it knows the address', () => {
    const { hear, identity } = make()
    hear.row(laterRun)
    expect(identity.tick()).toBeUndefined()
    hear.delta(elsewhere)
    expect(identity.tick()).toEqual(addressOf('other'))
  })

  it('stops if the process refuses it', () => {
    const { own, hear, identity, parts, first } = make()
    identity.claim.establish()
    hear.delta(elsewhere)
    identity.refusedBy({ name: 'me', address: addressOf('other'), generation: laterRun.generation })
    expect([identity.yielded, own.generation]).toEqual([true, first])
    expect(parts.diagnostics.map(({ kind }) => kind)).toEqual(['name-conflict'])
    expect(parts.effects.filter(({ kind }) => kind === 'yielded')).toHaveLength(1)
  })

  it('waits while the other heartbeat rises, and then raises its generation', () => {
    const { own, hear, watch, identity, first } = make()
    hear.delta(elsewhere)
    watch(30, (second) => hear.row({ ...laterRun, heartbeat: 3 + Math.min(12, second) }))
    expect(own.generation).toBeGreaterThan(laterRun.generation)
    expect([identity.yielded, first < laterRun.generation]).toEqual([false, true])
  })

  it('stops if the other heartbeat rises for a minute, even without an answer', () => {
    const { own, hear, watch, identity, first } = make()
    hear.delta(elsewhere)
    watch(50, (second) => hear.row({ ...laterRun, heartbeat: 3 + second }))
    expect([identity.yielded, own.generation]).toEqual([false, first])
    watch(63, (second) => hear.row({ ...laterRun, heartbeat: 3 + second }))
    expect([identity.yielded, own.generation]).toEqual([true, first])
  })
})

describe('a node that must raise its generation repeatedly', () => {
  it('stops with a name conflict at the fourth time in a minute', () => {
    const { own, hear, identity, parts } = make()
    const yieldsAt = (ms: number): boolean => {
      parts.nowMs = ms
      hear.delta({ generation: own.generation + 1024 })
      return identity.yielded
    }
    expect([1, 2, 3, 4].map(yieldsAt)).toEqual([false, false, false, true])
    expect(parts.diagnostics.map(({ kind }) => kind)).toEqual([
      'generation-raised',
      'generation-raised',
      'generation-raised',
      'name-conflict',
    ])
  })

  it('keeps its name at three times a minute', () => {
    const { own, hear, identity, parts } = make()
    for (let i = 0; i < 10; i++) {
      parts.nowMs = i * 21_000
      hear.delta({ generation: own.generation + 1024 })
    }
    expect(identity.yielded).toBe(false)
  })
})
