// An option that passes validation takes effect, whether it's a field, a getter or a method, and `undefined` selects
// its default. The table in `options` has a row for each option of each function that takes some.
import { buildSync } from 'esbuild'
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import ts from 'typescript'
import { nssocketFlags } from '../../support/node-flags.js'
import { forkNode, killProcesses } from '../../support/processes.js'
import type { Result } from './options/main.js'
import { publicApi } from './public-api.js'

const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-options-'))
let results: Result[]

beforeAll(async () => {
  symlinkSync(join(__dirname, '../../../node_modules'), join(folder, 'node_modules'))
  const outfile = join(folder, 'main.mjs')
  buildSync({
    entryPoints: [join(__dirname, 'options/main.ts')],
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
    external:
      '@nestjs/* @angular/* @opentelemetry/* reflect-metadata rxjs nssocket socket.io* @prometheus-io/* graphql*'.split(
        ' ',
      ),
  })
  results = await forkNode(outfile, [], { nodeOptions: nssocketFlags, stdio: 'pipe' }).request<Result[]>('run')
}, 400_000)

afterAll(async () => {
  await killProcesses()
  rmSync(folder, { recursive: true })
})

const rowsWhere = (isWrong: (effects: Result['effects']) => boolean): string[] =>
  results.filter(({ effects }) => isWrong(effects)).map(({ caller, option }) => `"${option}" of ${caller}`)

test('every option has an effect when it is a field', () => {
  expect(rowsWhere(({ field, omitted }) => field === omitted)).toEqual([])
})

test('every option has the same effect when it is a getter or a method of a class', () => {
  expect(rowsWhere(({ field, inClass }) => inClass !== field)).toEqual([])
})

test('every option has the same effect when it is a getter or a method of an object literal', () => {
  expect(rowsWhere(({ field, inLiteral }) => inLiteral !== field)).toEqual([])
})

test('passing undefined for an option is the same as omitting it', () => {
  expect(rowsWhere(({ omitted, unset }) => unset !== omitted)).toEqual([])
})

/** Names the types that end in `Options`, and the functions and methods that declare their options inline. */
const optionTypesIn = (node: ts.Node, owner = ''): string[] => {
  const name = (node as ts.NamedDeclaration).name?.getText() ?? ''
  if (ts.isParameter(node))
    return /options|expiry/i.test(name) && node.type && ts.isTypeLiteralNode(node.type) ? [owner] : []
  const isType = ts.isInterfaceDeclaration(node) || ts.isTypeAliasDeclaration(node)
  const isOwner = isType || ts.isClassDeclaration(node) || ts.isFunctionLike(node) || ts.isVariableDeclaration(node)
  const path = isOwner ? [owner, name].filter(Boolean).join('.') : owner
  const inside = node.getChildren().flatMap((child) => optionTypesIn(child, path))
  return isType && /Options?(_\d)?$/.test(name) ? [name, ...inside] : inside
}

test('the table covers every options type in the API report', () => {
  const covered = new Set(results.flatMap(({ types }) => types))
  const missing = optionTypesIn(publicApi).filter((name) => !covered.has(name))
  // express-rate-limit, not the application, passes these options.
  expect(missing).toEqual(['RateLimitStore.init'])
})
