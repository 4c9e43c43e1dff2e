import fc from 'fast-check'
import { HeartbeatChecksum } from '../../../../src/core/anti-entropy/positional/checksums.js'
import {
  base,
  codeOf,
  digitAt,
  gapCode,
  HeartbeatIncrements,
  incrementAt,
  maxIncrement,
  maxWideIncrement,
  restore,
  restoreHeartbeats,
  textOf,
  truncate,
  truncateHeartbeats,
  truncationWindow,
  wideWindow,
} from '../../../../src/core/anti-entropy/positional/heartbeat-encoding.js'
import { resolvePositions } from '../../../../src/core/anti-entropy/positional/positional-digest-reader.js'
import { withVersions } from '../../../../src/core/anti-entropy/positional/positional-digest.js'
import type { WholeListDigest } from '../../../../src/core/protocol/message.js'
import { Parts } from '../../support/context.js'

const digits = Array.from({ length: base }, (_, digit) => digit)

describe('digits in base 91', () => {
  it('are distinct printable characters that JSON does not escape', () => {
    const text = textOf(Buffer.from([gapCode, ...digits.map(codeOf)]))
    expect(new Set(text).size).toBe(base + 1)
    expect(text).toMatch(/^[!-~]+$/)
    expect(JSON.stringify(text)).toHaveLength(base + 3)
  })

  it('round-trip, and the gap character reads as no digit', () => {
    const text = textOf(Buffer.from([...digits.map(codeOf), gapCode]))
    expect(digits.map((digit) => digitAt(text, digit))).toEqual(digits)
    expect(digitAt(text, base)).toBeLessThan(0)
  })
})

const heartbeat = fc.oneof(fc.integer({ min: 1, max: 1000 }), fc.integer({ min: 1, max: 2 ** 52 }))
const nearby = fc.integer({ min: -truncationWindow, max: truncationWindow })

describe('a truncated heartbeat', () => {
  it('is restored from a nearby heartbeat', () => {
    fc.assert(
      fc.property(heartbeat, nearby, (held, by) => {
        expect(restore(truncate(Math.max(0, held + by)), held)).toBe(Math.max(0, held + by))
      }),
    )
  })

  it('is restored wrongly from a distant one', () => {
    fc.assert(
      fc.property(heartbeat, fc.integer({ min: truncationWindow + 1, max: 10_000 }), (held, by) => {
        expect(restore(truncate(held + by), held)).not.toBe(held + by)
      }),
    )
  })
})

describe('a heartbeat truncated to two digits', () => {
  it('has a window 91 times as large', () => {
    expect(wideWindow).toBe(4140)
    const far = fc.integer({ min: -wideWindow, max: wideWindow })
    fc.assert(
      fc.property(heartbeat, far, (held, by) => {
        expect(restore(truncate(Math.max(0, held + by), true), held, true)).toBe(Math.max(0, held + by))
      }),
    )
  })

  it('round-trips, also next to a position without a heartbeat', () => {
    const held = [5000, 7, 2 ** 40, 12]
    const said = [5000 - wideWindow, 4000, 0, 12]
    const columns = truncateHeartbeats(said, true)
    expect(columns.upperDigits).toHaveLength(said.length)
    expect(restoreHeartbeats(columns, held)).toEqual(said)
    const others = held.map((heartbeat) => heartbeat + 5000)
    expect(restoreHeartbeats(columns, others)).toBeUndefined()
  })
})

/** A node that knows these heartbeats, and reads digests with other ones. */
const reader = (held: readonly number[]) => {
  const parts = new Parts()
  held.forEach((heartbeat, i) => parts.meet(`p${i}`, { heartbeat }))
  const { peers } = parts
  const { membershipList } = peers.store
  const inOrder = peers.digestView.heartbeats(membershipList.slots)
  const read = (said: readonly number[]) => {
    const columns: WholeListDigest = {
      ...{ listFingerprint: membershipList.fingerprint, firstPosition: 0, ...truncateHeartbeats(said) },
      versions: { max: [], gc: [] },
    }
    return resolvePositions(columns, membershipList, peers.digestView)
  }
  return { inOrder, read, parts }
}

describe('invalid truncated heartbeats', () => {
  const checkOf = (heartbeat: number): number => {
    const check = new HeartbeatChecksum()
    check.add(heartbeat)
    return check.value
  }

  it.each([
    ['above the largest safe integer', Number.MAX_SAFE_INTEGER - 10, Number.MAX_SAFE_INTEGER + 35],
    ['negative', 5, -1],
  ])('are rejected if the restored value is %s', (_, held, said) => {
    const truncatedHeartbeats = textOf(Buffer.from([codeOf(((said % base) + base) % base)]))
    expect(restoreHeartbeats({ truncatedHeartbeats, checksum: checkOf(said) }, [held])).toBeUndefined()
    expect(
      restoreHeartbeats(
        { truncatedHeartbeats: textOf(Buffer.from([codeOf(truncate(held))])), checksum: checkOf(held) },
        [held],
      ),
    ).toEqual([held])
  })
})

describe('lists of truncated heartbeats', () => {
  const differences = fc.array(fc.oneof(nearby, fc.integer({ min: -300, max: 300 })), { minLength: 5, maxLength: 5 })

  it('are restored correctly or not at all', () => {
    const { inOrder, read } = reader([1000, 2000, 3000, 2 ** 40])
    fc.assert(
      fc.property(differences, fc.array(fc.boolean(), { minLength: 5, maxLength: 5 }), (by, isSaid) => {
        const said = inOrder.map((held, i) => (isSaid[i]! ? Math.max(1, held + by[i]!) : 0))
        const isNear = said.every((each, i) => each === 0 || Math.abs(each - inOrder[i]!) <= truncationWindow)
        expect(read(said)?.heartbeats).toEqual(isNear ? said : undefined)
      }),
      { numRuns: 1000 },
    )
  })

  it('are not read when all heartbeats are too far ahead or behind, as after a pause', () => {
    const { inOrder, read } = reader(Array.from({ length: 200 }, (_, i) => 50_000 + (i % 7)))
    for (let by = truncationWindow + 1; by < 2000; by++) {
      for (const sign of [1, -1]) expect(read(inOrder.map((held) => Math.max(1, held + sign * by)))).toBeUndefined()
    }
  })

  it('are rejected if they start or end beyond the membership list', () => {
    const { inOrder, parts, read } = reader([1, 2, 3])
    expect(read([...inOrder, 1])).toBeUndefined()
    const { sent } = withVersions.encode(parts.context, parts.peers, true, 10_000)!
    const columns = { ...sent.digest, firstPosition: inOrder.length }
    expect(resolvePositions(columns, parts.peers.store.membershipList, parts.peers.digestView)).toBeUndefined()
  })
})

const lengthOf = ({ heartbeatIncrements, upperDigits }: HeartbeatIncrements['texts']): number =>
  heartbeatIncrements.length + (upperDigits === undefined ? 0 : 1 + upperDigits.length)

describe('heartbeat increments', () => {
  it.each([
    ['one digit', false, maxIncrement],
    ['two digits', true, maxWideIncrement],
  ])('of %s round-trip, up to the maximum increment and the budget', (_, isWide, greatest) => {
    const leads = fc.array(fc.oneof(fc.constant(0), fc.nat(200), fc.nat(10_000)), { maxLength: 40 })
    fc.assert(
      fc.property(leads, fc.nat(50), (all, most) => {
        const written = new HeartbeatIncrements(most, isWide)
        all.forEach((lead, place) => lead > 0 && written.set(place, lead))
        const read = all.map((_, place) => incrementAt(written.texts, place))
        const said = written.texts.upperDigits === undefined ? maxIncrement : greatest
        expect(written.max).toBe(greatest)
        expect(read).toEqual(all.map((lead, place) => (place < most ? Math.min(lead, said) : 0)))
        expect(written.length).toBe(lengthOf(written.texts))
        expect(written.length).toBeLessThanOrEqual(isWide ? 1 + 2 * most : most)
        expect(written.texts.upperDigits?.length ?? 0).toBeLessThanOrEqual(written.texts.heartbeatIncrements.length)
      }),
    )
  })

  it('leave out zeros at the end, and second digits where there are none', () => {
    const leads = new HeartbeatIncrements(Infinity, true)
    expect(leads.texts).toEqual({ heartbeatIncrements: '' })
    leads.set(0, 91)
    leads.set(2, 1)
    expect(leads.texts).toEqual({ heartbeatIncrements: '##$', upperDigits: '$' })
    leads.set(3, 91)
    leads.set(5, 1)
    expect(leads.texts).toEqual({ heartbeatIncrements: '##$##$', upperDigits: '$##$' })
  })

  it('use two digits if more than a sixth needs them, and are capped otherwise', () => {
    const upperOf = (far: number): string | undefined => {
      const leads = new HeartbeatIncrements(Infinity, true)
      for (let place = 0; place < 16; place++) leads.set(place, place < far ? 100 : 10)
      expect(incrementAt(leads.texts, 0)).toBe(leads.texts.upperDigits === undefined ? 90 : 100)
      expect(incrementAt(leads.texts, 15)).toBe(10)
      return leads.texts.upperDigits
    }
    expect([2, 3].map(upperOf)).toEqual([undefined, '$$$'])
  })
})
