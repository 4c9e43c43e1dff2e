// `npm test`: all tests but those in `*.slow.test.ts` and those with `[slow]` in their title.
import base from '../../jest.config.js'

// Jest starts its workers with the flags of this process. Each test file loads the sources again, and ends before the
// optimizing compiler has paid for itself.
process.execArgv.push('--no-opt')

/** @type {import('jest').Config} */
export default {
  ...base,
  rootDir: '../..',
  testPathIgnorePatterns: ['\\.slow\\.test\\.ts$'],
  testEnvironment: '<rootDir>/test/suites/environment.js',
  testEnvironmentOptions: { suite: 'fast' },
  reporters: ['default', '<rootDir>/test/suites/budget-reporter.js'],
}
