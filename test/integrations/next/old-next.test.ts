import { shareTags } from 'grapevine-rx/next'
import { loadFakePackage } from '../../support/fake-packages.js'

const handler = { updateTags: () => Promise.resolve() }

const buildWith = (version: string) => {
  jest.replaceProperty(process, 'env', { ...process.env, NEXT_PHASE: 'phase-production-build' })
  loadFakePackage('next', version)
  return shareTags(handler, { cluster: 'shop' })
}

afterEach(() => void jest.restoreAllMocks())

test.each(['16.0.0', '16.3.8'])('shareTags fails a build with Next.js %s', (version) =>
  expect(buildWith(version)).rejects.toThrow(`needs next 16.4 or later, because ${version}`),
)

test.each(['16.4.0', '16.10.1-canary.3', '17.0.0'])('shareTags accepts Next.js %s', (version) =>
  expect(buildWith(version)).resolves.toBe(handler),
)
