// Config for `.ci/run oldest`; see scripts/check-oldest.mjs.
import base from '../../jest.config.js'

/** @type {import('jest').Config} */
export default {
  ...base,
  rootDir: '../..',
  // A dependency of express-rate-limit 8.0 declares its own `Buffer`.
  sandboxInjectedGlobals: base.sandboxInjectedGlobals.filter((name) => name !== 'Buffer'),
  testSequencer: '<rootDir>/test/suites/long-files-first.js',
  testTimeout: 180_000,
}
