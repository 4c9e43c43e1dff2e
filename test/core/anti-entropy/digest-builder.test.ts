import { declinedNames } from '../../../src/core/anti-entropy/digest-builder.js'
import { jsonSizes } from '../../../src/network/wire/sizes.js'
import { Parts } from '../support/context.js'

const names = ['a', 'bb', 'ccc', 'dddd']

const { context } = new Parts()

const bytesOf = (some: readonly string[]): number =>
  some.reduce((bytes, name) => bytes + jsonSizes.name(name), jsonSizes.names)

describe('the names of declined peers', () => {
  it('are left out if no peer is declined', () => {
    expect(declinedNames(context, [], 1000)).toEqual({ names: undefined, bytes: 0 })
  })

  it('are all sent if they fit', () => {
    const { names: told, bytes } = declinedNames(context, names, 1000)
    expect([...told!].sort()).toEqual(names)
    expect(bytes).toBe(bytesOf(names))
  })

  it('take turns if they exceed the budget', () => {
    const seen = new Set<string>()
    for (let i = 0; i < 30; i++) {
      const { names: told, bytes } = declinedNames(context, names, 20)
      expect(bytes).toBe(bytesOf(told!))
      expect(bytes).toBeLessThanOrEqual(20)
      for (const name of told!) seen.add(name)
    }
    expect([...seen].sort()).toEqual(names)
  })

  it('are left out where not even one fits', () => {
    expect(declinedNames(context, names, 5)).toEqual({ names: undefined, bytes: 0 })
  })
})
