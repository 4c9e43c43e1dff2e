import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { stripVTControlCharacters } from 'node:util'
import { execaSync } from 'execa'
import { sourceFlags } from '../../support/node-flags.js'
import { blockWith, root } from '../support.js'

const page = 'docs/guides/testing.md'
const testFile = blockWith(page, '// prices.test.mjs')
const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-docs-'))

afterAll(() => rmSync(folder, { recursive: true }))

/** Runs a test of the service with the command of the page. */
const run = (code: string) => {
  const file = join(folder, 'prices.test.mts')
  writeFileSync(join(folder, 'prices.mts'), blockWith(page, '// prices.mjs'))
  writeFileSync(file, code)
  const [, ...flags] = blockWith(page, 'node --test').trim().split(' ')
  const options = { cwd: root, reject: false, timeout: 100_000 } as const
  const { exitCode, stdout } = execaSync(process.execPath, [...sourceFlags, ...flags, file], options)
  return { exitCode, output: stripVTControlCharacters(stdout) }
}

const withoutDuration = (output: string): string => output.replace(/ \([\d.]+ms\)/, '')

test('the test of the testing guide passes, and ends by itself', () => {
  const { exitCode, output } = run(testFile)
  expect(withoutDuration(output)).toContain(withoutDuration(blockWith(page, 'pass 1')))
  expect(exitCode).toBe(0)
}, 120_000)

test('with a partition in place of the crash, the test of the testing guide finds the repeated reports', () => {
  const { exitCode, output } = run(testFile.replace("cluster.crash('ada')", blockWith(page, 'partition(')))
  expect(output).toContain(blockWith(page, '!=='))
  expect(exitCode).toBe(1)
}, 120_000)
