// `npm test`: all tests but those in `*.slow.test.ts` and those with `[slow]` in their title.
import base from '../../jest.config.js'

/** @type {import('jest').Config} */
export default {
  ...base,
  rootDir: '../..',
  testPathIgnorePatterns: ['\\.slow\\.test\\.ts$'],
  testEnvironment: '<rootDir>/test/suites/fast-environment.js',
  runtime: '<rootDir>/test/suites/fast-runtime.js',
  reporters: ['default', '<rootDir>/test/suites/budget-reporter.js'],
}
