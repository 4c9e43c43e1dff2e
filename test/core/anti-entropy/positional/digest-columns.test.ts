import fc from 'fast-check'
import { Column, DigestColumns } from '../../../../src/core/anti-entropy/positional/digest-columns.js'
import { hashEnd } from '../../../../src/core/state/fingerprint.js'
import { jsonSizes } from '../../../../src/network/wire/sizes.js'
import { Parts } from '../../support/context.js'
import { set } from '../../support/make.js'

/** Adds a section, a peer, and another section. */
const fill = (budget: number): boolean[] => {
  const parts = new Parts()
  const { slot } = parts.meet('p', { heartbeat: 1234, gcVersion: 50, entries: [set(567, 'k')] })
  const room = new DigestColumns(parts.peers.digestView, jsonSizes, new Column(jsonSizes), budget)
  const section = { start: 0, size: 12, fingerprint: hashEnd - 1 }
  return [room.startSection(section), room.addPeer(slot), room.startSection(section)]
}

const bytesOf = (...numbers: readonly number[]): number => numbers.reduce((sum, n) => sum + jsonSizes.number(n), 0)

const sectionBytes = bytesOf(12, hashEnd - 1)
const peerBytes = bytesOf(1234, 567, 50)

describe('the byte budget of digest columns', () => {
  it.each([
    ['a section', sectionBytes, [true, false, false]],
    ['a section with one peer', sectionBytes + peerBytes, [true, true, false]],
    ['a second section', 2 * sectionBytes + peerBytes, [true, true, true]],
  ])('admits %s at the exact size, and not with one byte less', (_, bytes, fits) => {
    expect(fill(bytes)).toEqual(fits)
    const last = fits.lastIndexOf(true)
    expect(fill(bytes - 1)[last]).toBe(false)
  })
})

describe('a column of numbers in a digest', () => {
  it('leaves zeros at the end out', () => {
    const column = new Column(jsonSizes)
    for (const number of [0, 7, 0, 0, 12, 0, 0]) column.push(number)
    expect(column.numbers).toEqual([0, 7, 0, 0, 12])
  })

  it('predicts its encoded size before each number is added', () => {
    const numbers = fc.array(fc.oneof(fc.constant(0), fc.nat(), fc.maxSafeNat()))
    fc.assert(
      fc.property(numbers, (all) => {
        const column = new Column(jsonSizes)
        for (const number of all) {
          const foretold = column.bytesWith(number)
          column.push(number)
          expect(column.bytes).toBe(foretold)
        }
        // the size includes one comma per number
        expect(column.bytes).toBe(JSON.stringify([...column.numbers, 0]).length - '[0]'.length)
      }),
    )
  })
})
