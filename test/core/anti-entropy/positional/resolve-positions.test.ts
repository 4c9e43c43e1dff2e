import { resolvePositions, unknownSlot } from '../../../../src/core/anti-entropy/positional/positional-digest-reader.js'
import { Parts } from '../../support/context.js'

/** What a node with so many peers reads of columns in two sections, whose sizes and fingerprints are its own but for these. */
const read = ({ listFingerprint, sizes, fingerprints, start = 0, spare = 0 }: Parameters<typeof columnsOf>[1]) => {
  const parts = new Parts()
  for (let i = 0; i < 20; i++) parts.meet(`p${i}`)
  const columns = columnsOf(parts, { listFingerprint, sizes, fingerprints, start, spare })
  return {
    slots: parts.peers.store.membershipList.slots,
    reading: resolvePositions(columns, parts.peers.store.membershipList, parts.peers.digestView),
  }
}

interface Said {
  readonly listFingerprint?: number | undefined
  readonly sizes?: readonly number[] | undefined
  readonly fingerprints?: ((own: readonly number[]) => readonly number[]) | undefined
  readonly start?: number
  readonly spare?: number
}

const columnsOf = (
  { peers }: Parts,
  { listFingerprint, sizes, fingerprints = (own) => own, start = 0, spare = 0 }: Said,
) => {
  const own = [0, 1].map((index) => peers.store.membershipList.section(index, 2))
  return {
    listFingerprint: listFingerprint ?? peers.store.membershipList.fingerprint,
    firstPosition: start,
    heartbeats: new Array<number>(21 + spare).fill(7),
    versions: { max: [], gc: [] },
    sections: {
      sectionCount: 2,
      firstSection: 0,
      sizes: sizes ?? own.map(({ size }) => size),
      fingerprints: fingerprints(own.map(({ fingerprint }) => fingerprint)),
    },
  }
}

describe('digests with sections', () => {
  it('are read by position where the whole membership list is the same', () => {
    const { reading, slots } = read({})
    expect(reading).toMatchObject({ slots, differentSections: undefined })
  })

  it('are refused if they exceed the list', () => {
    expect(read({ start: 21 }).reading).toBeUndefined()
    expect(read({ spare: 1 }).reading).toBeUndefined()
  })

  it('are read except for a section of equal size with other peers', () => {
    const { reading, slots } = read({
      listFingerprint: 1,
      fingerprints: ([first = 0, second = 0]) => [first, second + 1],
    })
    expect(reading?.differentSections).toEqual([1])
    const known = reading!.slots.filter((slot) => slot !== unknownSlot)
    expect(known).toEqual(slots.slice(0, known.length))
    expect([known.length > 0, reading!.slots.length]).toEqual([true, 21])
  })
})
