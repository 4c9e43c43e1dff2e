import { isLeft } from 'fp-ts/lib/Either.js'
import * as errors from '../../src/lib/errors.js'
import { defaults } from '../../src/api/options/defaults.js'
import { optionPaths } from '../../src/api/options/option-codecs.js'
import { parseOptions } from '../../src/api/options/parse.js'
import { nssocketDefaults } from '../../src/network/transport/tcp/options.js'
import { codeSpans, read, rowsUnder } from './support.js'

const api = read('docs/reference/api.md')
const options = rowsUnder(api, /^option$/)

/** The tags of a union written one a line, as they stand in the sources. */
const tagsOf = (source: string, after: string): string[] => {
  const union = source.slice(source.indexOf(after)).split(/\n {2}\/\*\*|\n}/)[0] ?? ''
  return [...union.matchAll(/\| '([\w-]+)'/g)].map(([, tag = '']) => tag)
}

describe('the options in docs/reference/api.md', () => {
  const documented = new Map(options.map((row) => [row[0] ?? '', row]))
  const names = [...optionPaths.keys()]
  const { limits, tuning, ...topLevel } = defaults
  const values = { ...topLevel, ...limits, ...tuning }

  it('are those of the sources', () => {
    expect(names).toContain('roundIntervalMs')
    expect([...documented.keys()].sort()).toEqual([...names].sort())
  })

  it.each(Object.entries(values))('%s has its default', (name, value) => {
    expect(documented.get(name)?.[2]).toBe(String(value))
  })

  it.each(Object.keys(values))('%s has its range', (name) => {
    const invalid = optionPaths
      .get(name)!
      .split('.')
      .reduceRight((value, key) => ({ [key]: value }), {})
    const refused = parseOptions({ cluster: 'docs', ...invalid })
    const words = isLeft(refused) ? refused.left : ''
    const range = /from (\S+) to (\S+),/.exec(words)
    const expected = range === null ? 'one of the two' : `${range[1]} to ${range[2]}`
    expect(documented.get(name)?.[3]).toBe(expected)
  })
})

describe('the options of nssocketTransport in docs/reference/api.md', () => {
  const rows = rowsUnder(api, /^option of nssocketTransport$/)
  const documented = new Map(rows.map(([name = '', value]) => [name, value]))

  it('are those of the sources, with their defaults', () => {
    const numbers = Object.entries(nssocketDefaults).filter(([, value]) => typeof value === 'number')
    expect([...documented.keys()].sort()).toEqual(Object.keys(nssocketDefaults).sort())
    for (const [name, value] of numbers) expect([name, documented.get(name)]).toEqual([name, String(value)])
  })
})

describe('docs/reference/api.md lists', () => {
  const spans = new Set(codeSpans(api))

  it('diagnostics: every kind', () => {
    const kinds = tagsOf(read('src/core/state/events.ts'), 'export interface Diagnostic')
    const documented = rowsUnder(api, /^kind$/).map(([kind = '']) => kind)
    expect(kinds.length).toBeGreaterThan(10)
    for (const kind of kinds) expect(documented).toContain(kind)
  })

  it('membership events: every kind', () => {
    const documented = rowsUnder(api, /^kind$/).map(([kind = '']) => kind)
    const kinds = ['joined', 'recovered', 'failed', 'left', 'restarted', 'forgotten']
    for (const kind of kinds) expect(documented).toContain(kind)
  })

  it('every member of a gossip', () => {
    const source =
      read('src/api/types.ts').replace(/export interface Namespace.*/s, '') + read('src/api/lifecycle-types.ts')
    const body = source.slice(source.indexOf('export interface Gossip<'))
    const members = [...body.matchAll(/^ {2}(?:readonly )?([\w$]+)(?=[<(:])/gm)].map(([, name = '']) => name)
    const named = [...spans].map((span) => /^[\w$]+/.exec(span)?.[0])
    expect(members).toContain('updates$')
    for (const member of members) expect(named).toContain(member)
  })

  it('errors: every class with its code', () => {
    const documented = new Map(rowsUnder(api, /^class$/).map(([name = '', code = '']) => [name, code]))
    const classes = Object.values(errors).filter((error) => error !== errors.GossipError)
    for (const error of classes) {
      const { code } = new (error as new (message: string) => { code: string })('')
      expect(documented.get(error.name)).toBe(code)
    }
    expect(documented.size).toBe(classes.length)
  })

  it('every value that the package exports', () => {
    const exported = [
      ...(read('src/index.ts') + read('src/protocol/index.ts')).matchAll(/export \{([^}]*)\}/g),
    ].flatMap(([, names = '']) =>
      names
        .split(',')
        .map((name) => name.trim())
        .filter((name) => name !== '' && !name.startsWith('type ')),
    )
    const named = [...spans].map((span) => /^[\w$]+/.exec(span)?.[0])
    expect(exported.filter((name) => !named.includes(name))).toEqual([])
  })
})

describe('the streams in docs/reference/api.md', () => {
  it('are complete', () => {
    const source =
      read('src/api/types.ts').replace(/export interface Namespace.*/s, '') + read('src/api/lifecycle-types.ts')
    const streams = [...source.matchAll(/^ {2}(?:readonly )?(\w+\$)/gm)].map(([, name = '']) => name)
    const documented = rowsUnder(api, /^stream$/).map(([name = '']) => name.replace(/\(.*/, ''))
    expect([...new Set(streams)].sort()).toEqual([...documented].sort())
  })
})
