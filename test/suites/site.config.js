// `npm run check:site`: uses the built site in Chromium.
import base from '../../jest.config.js'

/** @type {import('jest').Config} */
export default {
  ...base,
  rootDir: '../..',
  testMatch: ['<rootDir>/site/test/*.test.ts'],
  modulePathIgnorePatterns: [...base.modulePathIgnorePatterns, '<rootDir>/site/.vitepress/'],
  maxWorkers: 1,
  testTimeout: 120_000,
}
