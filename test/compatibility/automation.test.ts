// Checks that files which repeat each other's contents for CI stay in step.
import { read } from '../docs/support.js'

const stepsIn = (text: string): string[] => text.match(/[\w-]+/g)!.toSorted()

test('the GitHub workflow runs every step of .ci/run', () => {
  const local = /^all_steps=\((.*)\)$/m.exec(read('.ci/run'))![1]!
  const matrix = /^ +steps:\s+\[(.*)\]$/m.exec(read('.github/workflows/ci.yml'))![1]!
  const separateJobs = 'test workflows'
  expect(stepsIn(`${matrix} ${separateJobs}`)).toEqual(stepsIn(local))
})

// npm trusts the lockfile's description of a folder, so it wouldn't install a dependency that we add later.
test.each(['fleet', 'nest-and-angular'])(
  "examples/%s locks the library's current dependencies (if not, delete its lockfile and reinstall)",
  (example) => {
    const { dependencies, peerDependencies } = JSON.parse(read('package.json')) as Record<string, object>
    const lock = JSON.parse(read(`examples/${example}/package-lock.json`)) as { packages: Record<string, object> }
    expect(lock.packages['node_modules/grapevine-rx']).toMatchObject({ dependencies, peerDependencies })
  },
)
