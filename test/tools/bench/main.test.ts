import { digits, markdown, ratioOfMeans } from '../../../bench/lib/report.js'
import { benchmarks, parseFlags } from '../../../bench/main.js'
import { measurementsPage, withResult } from '../../../bench/measurements/page.js'
import { read } from '../../docs/support.js'

test.each([
  [[], Object.keys(benchmarks)],
  [
    ['--detection', '--idle'],
    ['idle', 'detection'],
  ],
  [['--baseline', '../other'], []],
])("parseFlags(%j) selects the benchmarks %j and doesn't enable writing to the docs", (argv, names) => {
  expect(parseFlags(argv)).toMatchObject({ names, write: false })
})

test("withResult replaces only the given benchmark's block, and throws if the page doesn't have one", () => {
  const page = (idle: string) => `<!-- idle -->\n\n${idle}\n\n<!-- end -->\ntext\n<!-- writer -->\nkept\n<!-- end -->`
  expect(withResult(page('old'), 'idle', 'new')).toBe(page('new'))
  expect(() => withResult(page('old'), 'cluster', 'new')).toThrow('<!-- cluster -->')
})

test.each(Object.entries(benchmarks))(
  'the docs page for the %s benchmark has a block for its result',
  (name, { illustrates: page = measurementsPage }) => {
    expect(withResult(read(page), name, 'the new result')).toContain('the new result')
  },
)

test('markdown aligns table columns and makes them at least three characters wide', () => {
  expect(markdown(['', 'n'], [['crash', '']])).toBe('|       | n   |\n| ----- | --- |\n| crash |     |')
})

test('ratioOfMeans reports a margin of two standard errors', () => {
  expect(ratioOfMeans([9, 11], [5, 5])).toBe('2.00 ± 0.40')
})

test("digits doesn't use an exponent for a number that rounds to 1,000", () => {
  expect([999.4, 999.6].map(digits)).toEqual(['999', '1000'])
})
