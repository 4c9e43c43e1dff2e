// Runs the integrations' tests on the oldest Node, PostgreSQL and packages that we support: npx tsx scripts/check-oldest.mjs
//
// The tests run in a copy of the repository, whose node_modules holds test/support/projects/oldest and links to our
// other packages. They therefore get the old versions whether they import them, bundle them or start a process.
// Arguments replace the list of tests, and are passed to Jest. The test of Next.js needs `npm run build`.
import { chmodSync, cpSync, existsSync, mkdirSync, readdirSync, symlinkSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { execaSync } from 'execa'
import { install } from '../test/support/install.ts'
import { oldestNode } from '../test/support/node-versions.ts'
import { oldestBuilds } from '../test/support/oldest-versions.ts'
import { project, root, run, temp } from './package/steps.mjs'

/** Leaves out tests that compare us with a framework's own store or transport, whose details vary by release. */
const tests = [
  'test/docs/examples.slow',
  'test/features/rate-limit/cluster',
  'test/features/storage/(postgres|sqlite).slow',
  'test/gossip/protocol/',
  'test/integrations/angular/(logins|pipes|providers)',
  'test/integrations/graphql/(crashes|pub-sub|servers)',
  'test/integrations/inspector/inspector',
  'test/integrations/nestjs/nestjs',
  'test/integrations/(next|opentelemetry|socket.io)/',
  'test/tools/testing/marbles/',
]

/** Links the packages and executables in `from` that `to` doesn't have. */
function linkMissing(from, to) {
  mkdirSync(to, { recursive: true })
  for (const name of readdirSync(from)) {
    if (name.startsWith('@') || name === '.bin') linkMissing(join(from, name), join(to, name))
    else if (!name.startsWith('.') && !existsSync(join(to, name))) symlinkSync(join(from, name), join(to, name))
  }
}

install('oldest', project)
linkMissing(join(root, 'node_modules'), join(project, 'node_modules'))
const filter = (path) => !/[/\\](node_modules|\.git)$/.test(path)
cpSync(root, project, { recursive: true, filter })

// PostgreSQL doesn't run as root, so another user must be able to read it.
chmodSync(temp, 0o755)
const postgres = join(temp, 'postgres')
const fromCondaForge = ['--override-channels', '-c', 'conda-forge']
run('micromamba', ['create', '-qy', '-p', postgres, ...fromCondaForge, `postgresql=${oldestBuilds.PostgreSQL}`])

const node = oldestNode()
const env = {
  PATH: dirname(node) + delimiter + process.env.PATH,
  POSTGRES_BIN: join(postgres, 'bin'),
  OLDEST_VERSIONS: 'true',
  PACKAGE_IS_BUILT: 'true',
}
const chosen = process.argv.length > 2 ? process.argv.slice(2) : tests
const jest = ['node_modules/jest/bin/jest.js', '--testTimeout=180000', ...chosen]
process.exitCode = execaSync(node, jest, { cwd: project, env, stdio: 'inherit', reject: false }).failed ? 1 : 0
