import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { stripVTControlCharacters } from 'node:util'
import { buildSync } from 'esbuild'
import { execaSync } from 'execa'
import { blockWith, root } from '../support.js'

const page = 'docs/guides/testing.md'
const testFile = blockWith(page, '// prices.test.mjs')
const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-docs-'))

beforeAll(() => {
  symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'))
  writeFileSync(join(folder, 'package.json'), '{ "jest": { "transform": {} } }') // stops Babel from compiling the whole bundle
  writeFileSync(join(folder, 'prices.mjs'), blockWith(page, '// prices.mjs'))
})
afterAll(() => rmSync(folder, { recursive: true }))

/** Runs `code` as the service's test file, using the command from the guide. */
const run = (code: string) => {
  buildSync({
    stdin: { contents: code, resolveDir: folder },
    outfile: join(folder, 'prices.test.mjs'),
    tsconfig: join(root, 'tsconfig.json'),
    bundle: true,
    external: ['@jest/globals', 'nssocket'],
    platform: 'node',
    format: 'esm',
  })
  const [, ...args] = blockWith(page, 'jest.js').trim().split(' ')
  const { exitCode, stderr } = execaSync(process.execPath, args, { cwd: folder, reject: false, timeout: 100_000 })
  return { exitCode, output: stripVTControlCharacters(stderr).replace(/^ +/gm, '') }
}

test('testing guide: the example test passes and Jest exits on its own', () => {
  const { exitCode, output } = run(testFile)
  expect(output).toContain(blockWith(page, '1 passed'))
  expect(exitCode).toBe(0)
}, 120_000)

test('testing guide: the example test catches duplicate reports when the crash is replaced by a partition', () => {
  const { exitCode, output } = run(testFile.replace("cluster.crash('ada')", blockWith(page, 'partition(')))
  expect(output).toContain(blockWith(page, 'number of calls'))
  expect(exitCode).toBe(1)
}, 120_000)
