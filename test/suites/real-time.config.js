// Config for `.ci/run real-time`: the slow tests that use real timers, sockets or processes.
import { availableParallelism } from 'node:os'
import base from '../../jest.config.js'
import { realTimeFiles } from './slow-files.js'

/** @type {import('jest').Config} */
export default {
  ...base,
  rootDir: '../..',
  // Add two workers, because two spend most of the run waiting on the old package's tests.
  maxWorkers: availableParallelism() + 2,
  testMatch: realTimeFiles,
  testEnvironment: '<rootDir>/test/suites/real-time-environment.js',
  testSequencer: '<rootDir>/test/suites/long-files-first.js',
  testTimeout: 180_000,
  slowTestThreshold: 0, // prints every file's duration
}
