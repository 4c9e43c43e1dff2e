import fc from 'fast-check'
import {
  maxIncrement,
  maxWideIncrement,
  incrementAt,
  HeartbeatIncrements,
} from '../../../../src/core/anti-entropy/positional/heartbeat-encoding.js'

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
