// `npm run test:slow`: the tests that `npm test` leaves out.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import base from '../../jest.config.js'
import { slowTag } from './slow-tag.js'

const folder = join(import.meta.dirname, '..')
const hasSlowTests = (file) =>
  file.endsWith('.slow.test.ts') || readFileSync(join(folder, file), 'utf8').includes(slowTag)
const files = readdirSync(folder, { recursive: true }).filter((file) => file.endsWith('.test.ts') && hasSlowTests(file))

/** @type {import('jest').Config} */
export default {
  ...base,
  rootDir: '../..',
  testMatch: files.map((file) => `<rootDir>/test/${file}`),
  testEnvironment: '<rootDir>/test/suites/slow-environment.js',
  testSequencer: '<rootDir>/test/suites/long-files-first.js',
  testTimeout: 180_000,
}
