// Runs typical user tests under Jest, Vitest and node:test.
import { buildSync } from 'esbuild'
import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { execaSync } from 'execa'

const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-runners-'))

beforeAll(() => {
  symlinkSync(join(__dirname, '../../../../node_modules'), join(folder, 'node_modules'))
  writeFileSync(join(folder, 'package.json'), '{ "jest": { "transform": {} } }')
  const outfile = join(folder, 'users-tests.cjs')
  buildSync({ entryPoints: [join(__dirname, 'users-tests.ts')], outfile, bundle: true, platform: 'node' })
})
afterAll(() => rmSync(folder, { recursive: true }))

/** Each test's title and its error, which is `undefined` if the test passed. */
type Results = (readonly [title: string, error: string | undefined])[]

const fromJson = (output: string): Results => {
  const { testResults } = JSON.parse(output) as {
    testResults: { assertionResults: { title: string; failureMessages: string[] }[] }[]
  }
  return testResults.flatMap((file) => file.assertionResults).map((test) => [test.title, test.failureMessages[0]])
}

const fromTap = (output: string): Results =>
  [...output.matchAll(/^(not )?ok \d+ - (.*)\n((?: .*\n)*)/gm)].map(([, not, title = '', text]) => [title, not && text])

const report = 'report.txt'

const runners = {
  jest: {
    file: 'jest.test.js',
    code: `require('./users-tests.cjs').register({
      test, expectEqual: (a, b) => expect(a).toEqual(b), mockTimers: () => jest.useFakeTimers(), restoreTimers: () => jest.useRealTimers() })`,
    command: ['node_modules/jest/bin/jest.js', '--json', `--outputFile=${report}`, '--testTimeout=60000'],
    read: fromJson,
  },
  vitest: {
    file: 'vitest.test.mjs',
    code: `import { createRequire } from 'node:module'
      import { expect, test, vi } from 'vitest'
      createRequire(import.meta.url)('./users-tests.cjs').register({
        test, expectEqual: (a, b) => expect(a).toEqual(b), mockTimers: () => vi.useFakeTimers(), restoreTimers: () => vi.useRealTimers() })`,
    command: [
      'node_modules/vitest/vitest.mjs',
      'run',
      '--reporter=json',
      `--outputFile=${report}`,
      '--testTimeout=60000',
      '--no-cache',
    ],
    read: fromJson,
  },
  'node:test': {
    file: 'node.test.cjs',
    code: `const { mock, test } = require('node:test')
      require('./users-tests.cjs').register({
        test, expectEqual: require('node:assert').deepStrictEqual, mockTimers: () => mock.timers.enable(), restoreTimers: () => mock.timers.reset() })`,
    command: ['--test', '--test-reporter=tap', `--test-reporter-destination=${report}`],
    read: fromTap,
  },
}

test.each(Object.entries(runners))(
  'under %s, valid user tests pass and those with wrong expectations fail',
  (_, { file, code, command, read }) => {
    writeFileSync(join(folder, file), code)
    rmSync(join(folder, report), { force: true })
    execaSync(process.execPath, [...command, file], { cwd: folder, reject: false, timeout: 120_000 })
    const results = read(readFileSync(join(folder, report), 'utf8'))
    expect(results).toHaveLength(20)
    expect(results.filter(([title, error]) => title.startsWith('wrong') === (error === undefined))).toEqual([])
    // A "wrong" test must fail because of its expectation, not because it hangs or has a bug.
    expect(
      results.filter(([, error = '']) => /TypeError|Exceeded timeout|Test timed out|not settled/.test(error)),
    ).toEqual([])
  },
)
