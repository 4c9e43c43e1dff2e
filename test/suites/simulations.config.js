// Config for `.ci/run simulations`: the slow tests that are purely CPU-bound.
import { availableParallelism } from 'node:os'
import base from '../../jest.config.js'
import { simulatedFiles } from './slow-files.js'

// These workers run the same code for minutes, so inlining pays off.
process.execArgv.push('--turbo-inlining')

/** @type {import('jest').Config} */
export default {
  ...base,
  rootDir: '../..',
  maxWorkers: availableParallelism(),
  workerIdleMemoryLimit: '2GB',
  // With a heap this large, a worker needs more than Jest's default 500 ms to exit. The environment still reports any
  // handles that a file leaves open.
  workerGracefulExitTimeout: 30_000,
  // Only this suite injects these globals, because a package that declares one of them at its top level fails to load.
  sandboxInjectedGlobals: [...base.sandboxInjectedGlobals, 'Error', 'Promise', 'Set', 'Uint8Array'],
  testMatch: simulatedFiles,
  testEnvironment: '<rootDir>/test/suites/simulations-environment.js',
  runtime: '<rootDir>/test/suites/shared-runtime.js',
  testSequencer: '<rootDir>/test/suites/long-files-first.js',
  // In CI, these tests get only the CPU time left over by the other steps.
  testTimeout: 3_600_000,
  slowTestThreshold: 0, // prints every file's duration
}
