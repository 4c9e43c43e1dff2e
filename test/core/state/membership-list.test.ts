import fc from 'fast-check'
import { subtractHash, hashOf, addHash, type PeerGeneration } from '../../../src/core/state/fingerprint.js'
import { ownSlot, MembershipList } from '../../../src/core/state/membership-list.js'
import { seededRandom } from '../../../src/lib/random.js'

const member = (name: string, generation = 1): PeerGeneration => ({ name, generation })

/** A membership list in which the slot of each peer is its index in `others`. */
const listOf = (own: PeerGeneration, others: readonly PeerGeneration[]): MembershipList => {
  const membershipList = new MembershipList(own, (slot) => others[slot] as PeerGeneration)
  others.forEach((_, slot) => membershipList.add(slot, 0))
  return membershipList
}

describe('sums of hashes', () => {
  it('are exact, stay below 2^53, and are undone by differences', () => {
    const number = fc.maxSafeNat()
    fc.assert(
      fc.property(number, number, (a, b) => {
        expect(BigInt(addHash(a, b))).toBe((BigInt(a) + BigInt(b)) % 2n ** 53n)
        expect(subtractHash(addHash(a, b), b)).toBe(a)
      }),
    )
  })
})

describe('a membership list', () => {
  it('orders this node and its peers by hash', () => {
    const others = [member('z'), member('a'), member('n'), member('é', 7)]
    const own = member('m')
    const membershipList = listOf(own, others)
    const numberAt = (slot: number) => hashOf(slot === ownSlot ? own : (others[slot] as PeerGeneration))
    const ascending = [ownSlot, 0, 1, 2, 3].sort((a, b) => numberAt(a) - numberAt(b))
    expect(membershipList.slots).toEqual(ascending)
    membershipList.remove(2, 5)
    expect(membershipList.slots).toEqual(ascending.filter((slot) => slot !== 2))
    expect(membershipList.size).toBe(4)
    expect(membershipList.changedMs).toBe(5)
  })

  it('returns slots from any position, and wraps around at most once', () => {
    const membershipList = listOf(
      member('m'),
      ['z', 'a', 'n', 'b'].map((name) => member(name)),
    )
    const { slots, size } = membershipList
    for (let start = 0; start < size; start++) {
      for (let count = 0; count <= size + 2; count++) {
        const expected = Array.from({ length: Math.min(count, size) }, (_, i) => slots[(start + i) % size])
        expect(membershipList.slotsFrom(start, count)).toEqual(expected)
      }
    }
  })

  it('updates its order and fingerprint when this node raises its generation', () => {
    const own = { name: 'm', generation: 1 }
    const others = ['a', 'b', 'c', 'd', 'e'].map((name) => member(name))
    const membershipList = listOf(own, others)
    own.generation = 2
    const afterwards = listOf(member('m', 2), others)
    expect([membershipList.fingerprint, membershipList.slots]).toEqual([afterwards.fingerprint, afterwards.slots])
    expect(membershipList.section(0, 1)).toEqual({ start: 0, size: 6, fingerprint: afterwards.fingerprint })
  })

  it('has equal sections for equal generations', () => {
    const names = fc.uniqueArray(fc.string({ minLength: 1 }), { minLength: 2, maxLength: 40 })
    fc.assert(
      fc.property(names, fc.constantFrom(1, 2, 8, 16), fc.nat(), ([own = '', ...all], count, seed) => {
        const random = seededRandom(seed)
        const [here, there] = [0, 1].map(() => all.filter(() => random() < 0.9).map((name) => member(name)))
        const [a, b] = [listOf(member(own), here!), listOf(member(own), there!)]
        const membersOf = (
          membershipList: MembershipList,
          others: readonly PeerGeneration[],
          index: number,
        ): string[] => {
          const { start, size } = membershipList.section(index, count)
          return membershipList.slots
            .slice(start, start + size)
            .map((slot) => (slot === ownSlot ? own : others[slot]!.name))
        }
        const indexes = Array.from({ length: count }, (_, i) => i)
        expect(indexes.flatMap((i) => membersOf(a, here!, i))).toHaveLength(a.size)
        for (const i of indexes) {
          const isSame = a.section(i, count).fingerprint === b.section(i, count).fingerprint
          expect(isSame).toBe(String(membersOf(a, here!, i)) === String(membersOf(b, there!, i)))
        }
        const sum = indexes.reduce((total, i) => addHash(total, a.section(i, count).fingerprint), 0)
        expect(sum).toBe(a.fingerprint)
      }),
    )
  })

  it('has the same order and fingerprint on each of its members', () => {
    const names = fc.uniqueArray(fc.string({ minLength: 1 }), { minLength: 2, maxLength: 12 })
    fc.assert(
      fc.property(names, fc.maxSafeNat(), (all, generation) => {
        const members = all.map((name, i) => member(name, generation - i))
        const views = members.map((own) => {
          const others = members.filter((other) => other !== own)
          const membershipList = listOf(own, others)
          const order = membershipList.slots.map(
            (slot) => (slot === ownSlot ? own : (others[slot] as PeerGeneration)).name,
          )
          return JSON.stringify([membershipList.fingerprint, order])
        })
        expect(new Set(views).size).toBe(1)
      }),
    )
  })

  it('has a fingerprint that is a safe integer and depends only on its generations', () => {
    const others = [member('b'), member('c', 1_791_504_000_000_123)]
    const membershipList = listOf(member('a'), others)
    const { fingerprint } = membershipList
    expect(Number.isSafeInteger(fingerprint)).toBe(true)
    expect(listOf(member('a'), [member('b'), member('c', 1_791_504_000_000_124)]).fingerprint).not.toBe(fingerprint)
    expect(listOf(member('a', 2), others).fingerprint).not.toBe(fingerprint)
    expect(listOf(member('a'), [member('c'), member('b', 1_791_504_000_000_123)]).fingerprint).not.toBe(fingerprint)
    others.push(member('d'))
    membershipList.add(2, 1)
    expect(membershipList.fingerprint).not.toBe(fingerprint)
    membershipList.remove(2, 2)
    expect(membershipList.fingerprint).toBe(fingerprint)
  })

  it('has the fingerprint of the wire format vector', () => {
    const others = [member('10.0.0.2:9000', 1_791_504_061_440_130), member('é')]
    expect(listOf(member('10.0.0.1:9000', 1_791_504_000_000_123), others).fingerprint).toBe(3296606982521573)
  })

  it('has no collision among 100,000 similar sets', () => {
    const seen = new Set<number>()
    for (let i = 0; i < 100_000; i++)
      seen.add(listOf(member('a'), [member(`10.0.${i >> 8}.${i & 255}:9000`, 1)]).fingerprint)
    expect(seen.size).toBe(100_000)
  })
})
