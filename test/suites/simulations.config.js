// `.ci/run simulations`: the slow tests that only compute.
import { availableParallelism } from 'node:os'
import base from '../../jest.config.js'
import { simulatedFiles } from './slow-files.js'

// These workers run the same sources for minutes, so inlining pays.
process.execArgv.push('--turbo-inlining')

/** @type {import('jest').Config} */
export default {
  ...base,
  rootDir: '../..',
  maxWorkers: availableParallelism(),
  workerIdleMemoryLimit: '2GB',
  // A worker with such a heap needs more than Jest's 500 ms to exit. The environment reports what a file leaves open.
  workerGracefulExitTimeout: 30_000,
  // Only this suite has these, because a package that declares such a name at its top level would not load.
  sandboxInjectedGlobals: [...base.sandboxInjectedGlobals, 'Error', 'Promise', 'Set', 'Uint8Array'],
  testMatch: simulatedFiles,
  testEnvironment: '<rootDir>/test/suites/simulations-environment.js',
  runtime: '<rootDir>/test/suites/shared-runtime.js',
  testSequencer: '<rootDir>/test/suites/long-files-first.js',
  // In CI, these tests get only the CPU time that all other steps leave.
  testTimeout: 3_600_000,
  slowTestThreshold: 0, // prints the time of each file
}
