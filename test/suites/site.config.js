// Config for `.ci/run site`: tests the built site in Chromium.
import base from '../../jest.config.js'

/** @type {import('jest').Config} */
export default {
  ...base,
  rootDir: '../..',
  testMatch: ['<rootDir>/docs/site/test/*.test.ts'],
  modulePathIgnorePatterns: [...base.modulePathIgnorePatterns, '<rootDir>/docs/site/.vitepress/'],
  maxWorkers: 1,
  testTimeout: 120_000,
}
