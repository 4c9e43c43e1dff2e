// Checks the defaults, ranges and lists in doc comments and docs/reference, which the compiler can't verify.
import { isLeft } from 'fp-ts/lib/Either.js'
import * as errors from '../../src/lib/errors.js'
import { diagnosticKinds } from '../../src/gossip/node/contract/diagnostic.js'
import { defaults } from '../../src/gossip/node/options/config.js'
import { optionPaths, parseOptions } from '../../src/gossip/node/options/parse.js'
import { nssocketDefaults } from '../../src/gossip/network/transport/tcp/options.js'
import { codeSpans, read, rowsUnder } from './support.js'

/** Returns a property's doc comment from a source file, joined into one line. */
const commentOf = (path: string, property: string): string => {
  const source = read(path)
  const end = source.indexOf(`*/\n  readonly ${property}`)
  return end < 0 ? '' : source.slice(source.lastIndexOf('/**', end), end).replace(/\s+\*\s+/g, ' ')
}

describe('the doc comment for', () => {
  const { limits, tuning, ...topLevel } = defaults
  const values = Object.entries({ ...topLevel, ...limits, ...tuning })
  const documented = (name: string) => commentOf('src/gossip/node/options/options.ts', `${name}?`)

  it.each(values)('%s states its default', (name, value) => {
    expect(/@defaultValue `'?(\w+)/.exec(documented(name))?.[1]).toBe(String(value))
  })

  it.each(values.filter(([, value]) => typeof value === 'number'))('%s states its range', (name) => {
    const invalid = optionPaths
      .get(name)!
      .split('.')
      .reduceRight((value, key) => ({ [key]: value }), {})
    const refused = parseOptions({ cluster: 'docs', ...invalid })
    const [range] = /from \S+ to [\d.]+/.exec(isLeft(refused) ? refused.left : '')!
    expect(documented(name)).toContain(`${range}.`)
  })

  const transportValues = Object.entries(nssocketDefaults).filter(([, value]) => typeof value === 'number')

  it.each(transportValues)('the transport option %s states its default', (name, value) => {
    expect(commentOf('src/gossip/network/transport/tcp/options.ts', `${name}:`)).toMatch(
      new RegExp(`(Default|On Windows) ${value}\\.`),
    )
  })
})

test('docs/reference/limits.md gives the correct default for each limit it lists', () => {
  const rows = rowsUnder(read('docs/reference/limits.md'), /^limit$/i)
  expect(rows).not.toEqual([])
  expect(defaults.limits).toMatchObject(Object.fromEntries(rows.map(([name = '', value]) => [name, Number(value)])))
})

describe('docs/reference/diagnostics.md', () => {
  const page = read('docs/reference/diagnostics.md')

  it('lists exactly the diagnostic kinds that exist', () => {
    const kinds = Object.keys(diagnosticKinds)
    const documented = rowsUnder(page, /^kind$/i).map(([kind]) => kind)
    expect(kinds.length).toBeGreaterThan(10)
    expect(documented.sort()).toEqual(kinds.sort())
  })

  it('lists every error class with its code', () => {
    const documented = new Map(rowsUnder(page, /^class$/i).map(([name, code]) => [name, code]))
    const classes = Object.values(errors).filter((error) => error !== errors.GossipError)
    const codeOf = (error: unknown) => new (error as new (message: string) => { code: string })('').code
    expect(documented).toEqual(new Map(classes.map((error) => [error.name, codeOf(error)])))
  })
})

test('docs/reference/streams.md mentions every stream on a node', () => {
  const source =
    read('src/gossip/node/contract/types.ts').replace(/export interface Namespace.*/s, '') +
    read('src/gossip/node/contract/lifecycle-types.ts')
  const streams = source.match(/(?<=^ {2}(?:readonly )?)\w+\$/gm) ?? []
  const named = codeSpans(read('docs/reference/streams.md')).map((span) => span.replace(/\(.*/, ''))
  expect(streams).toContain('updates$')
  expect(named).toEqual(expect.arrayContaining(streams))
})
