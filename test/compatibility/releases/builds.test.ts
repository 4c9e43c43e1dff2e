import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { oldestCompatibleRelease, root, storingReleases } from './builds.js'

test('upgrades are tested from the oldest release that the upgrade promise covers', () => {
  const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as { version: string }
  const first = `${parseInt(version, 10)}.0.0`
  const untagged = storingReleases.find(({ name }) => name === first)?.release
  // A new major version can't be tested against its own tag until it's released.
  const expected: unknown = version.startsWith(first) ? expect.any(String) : (untagged ?? `v${first}`)
  expect(oldestCompatibleRelease).toEqual(expected)
})
