// The rows of callbacks.test.ts that need NestJS or Angular.
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buildSync } from 'esbuild'
import { nssocketFlags } from '../../support/node-flags.js'
import { forkNode, killProcesses, type RunningProcess } from '../../support/processes.js'
import { frameworkRows } from './callbacks/frameworks.js'
import { formsOf } from './callbacks/row.js'

const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-callbacks-'))
let observer: RunningProcess

beforeAll(() => {
  symlinkSync(join(__dirname, '../../../node_modules'), join(folder, 'node_modules'))
  const outfile = join(folder, 'main.mjs')
  buildSync({
    entryPoints: [join(__dirname, 'callbacks/in-frameworks.ts')],
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
    external: ['@angular/*', '@nestjs/*', 'reflect-metadata', 'rxjs', 'nssocket', '@prometheus-io/client'],
  })
  observer = forkNode(outfile, [], { nodeOptions: nssocketFlags, stdio: 'pipe' })
})

afterAll(killProcesses)
afterAll(() => rmSync(folder, { recursive: true }))

describe.each(Object.entries(frameworkRows))('%s', (name, row) => {
  test.each(formsOf(row))(`${row.treatment}, given %s`, async (form) => {
    expect(await observer.request([name, form])).toEqual([row.outcome])
  })
})
