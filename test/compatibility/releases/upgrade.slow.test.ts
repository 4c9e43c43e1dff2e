import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { reservePorts } from '../../support/ports.js'
import { usePostgres } from '../../support/postgres.js'
import { breakingChanges } from './breaking-changes.js'
import {
  buildApplication,
  type Edit,
  extractRelease,
  oldestCompatibleRelease,
  root,
  storingReleases,
} from './builds.js'
import { type Breakage, restartWithStoredData, upgradeAndRollBack } from './deploy.js'

const timeoutMs = 600_000
const { admin, connectionString } = usePostgres()

const deployWith = async (
  edits: readonly Edit[],
  release = oldestCompatibleRelease,
  deploy = upgradeAndRollBack,
): Promise<Breakage | undefined> => {
  const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-releases-'))
  const builds = { previous: join(folder, 'previous.cjs'), today: join(folder, 'today.cjs') }
  try {
    extractRelease(release, join(folder, 'previous'))
    await buildApplication(join(folder, 'previous'), builds.previous)
    await buildApplication(root, builds.today, edits)
    await admin.query('DROP SCHEMA IF EXISTS grapevine CASCADE')
    return await deploy(builds, { folder, connectionString, firstPort: await reservePorts() })
  } finally {
    rmSync(folder, { recursive: true })
  }
}

test(
  'every feature survives a rolling upgrade from the oldest compatible release, and a rollback',
  async () => expect(await deployWith([])).toBeUndefined(),
  timeoutMs,
)

test.each(storingReleases)(
  'the maps that $name saved open whole after a full restart',
  async ({ release }) => expect(await deployWith([], release, restartWithStoredData)).toBeUndefined(),
  timeoutMs,
)

// These tests check that the rolling upgrade catches breaking changes. CI skips them because they wait for timeouts, and
// their patches have to be kept in sync with the source.
if (process.env['BREAKING_CHANGES'] !== undefined) {
  test.each(breakingChanges)(
    'the deploy fails with $change',
    async ({ edits, stage, feature }) => {
      const breakage = await deployWith(edits)
      console.info(breakage)
      expect(breakage).toMatchObject({ stage, errors: { [feature]: expect.any(String) as string } })
    },
    timeoutMs,
  )
}
