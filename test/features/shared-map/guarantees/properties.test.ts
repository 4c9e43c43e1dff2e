import * as fc from 'fast-check'
import { properties } from './properties.js'

describe.each(Object.entries(properties))('%s', (_, property) => {
  test('in a few histories', () => fc.assert(property, { numRuns: 2 }))
  test('in many histories [slow]', () => fc.assert(property, { numRuns: 40 }), 120_000)
})
