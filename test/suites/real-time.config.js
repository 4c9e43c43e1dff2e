// `.ci/run real-time`: the slow tests with real timers, sockets or processes.
import { availableParallelism } from 'node:os'
import base from '../../jest.config.js'
import { realTimeFiles } from './slow-files.js'

/** @type {import('jest').Config} */
export default {
  ...base,
  rootDir: '../..',
  // Two of the workers spend most of the run waiting for the tests of the old package.
  maxWorkers: availableParallelism() + 2,
  testMatch: realTimeFiles,
  testEnvironment: '<rootDir>/test/suites/real-time-environment.js',
  testSequencer: '<rootDir>/test/suites/long-files-first.js',
  testTimeout: 180_000,
  slowTestThreshold: 0, // prints the time of each file
}
