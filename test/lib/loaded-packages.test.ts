import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { outdatedVersionOf } from '../../src/lib/loaded-packages.js'
import { loadFakePackage } from '../support/fake-packages.js'

describe('outdatedVersionOf', () => {
  test.each(['', 'node_modules/.pnpm/next@16.3.8'])('finds an old package that was loaded from "%s"', (parent) => {
    loadFakePackage('next', '16.3.8', parent)
    expect(outdatedVersionOf('next')).toBe('16.3.8')
  })

  test('accepts an old copy if a supported one is loaded too', () => {
    loadFakePackage('next', '16.3.8')
    loadFakePackage('next', '16.4.0')
    expect(outdatedVersionOf('next')).toBeUndefined()
  })

  test('ignores packages with similar names', () => {
    loadFakePackage('next-auth', '4.0.0')
    loadFakePackage('@sentry/next', '4.0.0')
    expect(outdatedVersionOf('next')).toBeUndefined()
  })

  test('accepts a package whose package.json is missing', () => {
    rmSync(join(loadFakePackage('next', '16.3.8'), 'package.json'))
    expect(outdatedVersionOf('next')).toBeUndefined()
  })
})
