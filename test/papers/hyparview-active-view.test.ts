import { ActiveView } from '../../src/core/membership/active-view.js'
import { contactsPerReplacement } from '../../src/core/tuning.js'
import { seededRandom } from '../../src/lib/random.js'
import { Parts } from '../core/support/context.js'

const names = (count: number): string[] => Array.from({ length: count }, (_, i) => `p${i}`)

/** A node with `live` peers, and functions that return the contacts of its rounds. */
const cluster = (live: number, settings: { readonly partners?: number; readonly fanout?: number } = {}) => {
  const parts = new Parts({ partners: 4, ...settings })
  for (const name of names(live)) parts.meet(name)
  const partners = new ActiveView(parts.context, parts.peers)
  const round = (): string[] => partners.nextContacts().map(({ name }) => name)
  const rounds = (count: number): string[][] => Array.from({ length: count }, round)
  return { parts, partners, round, rounds }
}

/** Share of the contacts that are not with one of the last four that were contacted. */
const strangers = (contacted: readonly string[]): number =>
  contacted.filter((name, i) => i >= 4 && !contacted.slice(i - 4, i).includes(name)).length / (contacted.length - 4)

describe('the active view of HyParView (Leitão et al. 2007): its members', () => {
  it('are contacted in turn, and one in `contactsPerReplacement` contacts replaces a member', () => {
    const contacted = cluster(100).rounds(10_000).flat()
    expect(Math.abs(strangers(contacted) - 1 / contactsPerReplacement)).toBeLessThan(0.01)
  })

  it('include all peers equally often in the long run', () => {
    const contacted = cluster(10).rounds(40_000).flat()
    for (const name of names(10)) {
      expect(Math.abs(contacted.filter((other) => other === name).length / contacted.length - 0.1)).toBeLessThan(0.02)
    }
  })

  it('are chosen again each time in a small cluster', () => {
    const contacted = cluster(8).rounds(10_000).flat()
    const repeated = contacted.filter((name, i) => name === contacted[i - 1]).length
    expect(Math.abs(repeated / contacted.length - 1 / 8)).toBeLessThan(0.02)
  })

  it('are dropped when they did not answer, and when they are no longer alive', () => {
    const { parts, partners, rounds } = cluster(100)
    const [silent = '', failed = '', gone = ''] = rounds(4).flat()
    partners.remove(silent)
    parts.peers.get(failed)?.setStatus('failed', 0, 0)
    parts.peers.remove(gone)
    const next = rounds(4).flat()
    for (const name of [silent, failed, gone]) expect(next).not.toContain(name)
  })

  it('include new and old peers with equal probability', () => {
    const runs = 400
    let ofThoseBefore = 0
    for (let run = 0; run < runs; run++) {
      const { parts, rounds } = cluster(20)
      Object.assign(parts.context, { random: seededRandom(run) })
      const before = new Set(rounds(8).flat())
      for (let i = 20; i < 200; i++) parts.meet(`p${i}`)
      const contacted = rounds(4).flat()
      ofThoseBefore += contacted.filter((name) => before.has(name)).length / contacted.length / runs
    }
    // each of the four members stays with probability 0.1, and their replacements are almost always new
    expect(Math.abs(ofThoseBefore - 0.1)).toBeLessThan(0.04)
  })

  it('include new peers that start an exchange', () => {
    const { parts, partners, rounds } = cluster(100)
    const before = rounds(4).flat()
    parts.nowMs = 60_000
    parts.meet('newcomer')
    partners.contactedBy('newcomer')
    partners.contactedBy('p99')
    partners.contactedBy('unknown')
    rounds(1) // the cluster grew, so this round contacts a random peer
    Object.assign(parts.context, { random: () => 0.5 }) // no member is replaced
    const next = rounds(4).flat()
    expect(next).toContain('newcomer')
    expect(before).not.toContain('p99')
    expect(next).not.toContain('p99')
  })

  it('stay bounded when many peers join', () => {
    const { parts, partners, rounds } = cluster(100)
    rounds(4)
    for (const name of ['x', 'y', 'z', 'u', 'v', 'w']) {
      parts.meet(name)
      partners.contactedBy(name)
    }
    rounds(1) // the cluster grew, so this round contacts a random peer
    Object.assign(parts.context, { random: () => 0.5 }) // no member is replaced
    expect(new Set(rounds(20).flat()).size).toBe(4)
  })

  it('provide `fanout` different contacts in each round', () => {
    const { rounds } = cluster(20, { partners: 2, fanout: 5 })
    for (const round of rounds(200)) expect(new Set(round).size).toBe(5)
    expect(
      new Set(
        cluster(3, { fanout: 5 })
          .rounds(50)
          .map((round) => new Set(round).size),
      ),
    ).toEqual(new Set([3]))
  })

  it('are not used with `partners: 0`', () => {
    const contacted = cluster(100, { partners: 0 }).rounds(10_000).flat()
    expect(Math.abs(strangers(contacted) - 0.96)).toBeLessThan(0.01)
  })

  it('provide no contact if no peer is alive', () => {
    expect(cluster(0).rounds(3)).toEqual([[], [], []])
  })
})
