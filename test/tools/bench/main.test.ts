import { markdown, ratioOfMeans } from '../../../bench/lib/report.js'
import { benchmarks, parseFlags, withResult } from '../../../bench/main.js'
import { read } from '../../docs/support.js'

test.each([
  [[], Object.keys(benchmarks)],
  [
    ['--detection', '--idle'],
    ['idle', 'detection'],
  ],
  [['--baseline', '../other'], []],
])('the flags %j select the benchmarks %j, and write no page', (argv, names) => {
  expect(parseFlags(argv)).toMatchObject({ names, write: false })
})

test('a benchmark replaces only its own block, and refuses a page without one', () => {
  const page = (idle: string) => `<!-- idle -->\n\n${idle}\n\n<!-- end -->\ntext\n<!-- writer -->\nkept\n<!-- end -->`
  expect(withResult(page('old'), 'idle', 'new')).toBe(page('new'))
  expect(() => withResult(page('old'), 'cluster', 'new')).toThrow('<!-- cluster -->')
})

test.each(Object.entries(benchmarks))('the page of the benchmark %s has a block for its result', (name, { page }) => {
  expect(withResult(read(page), name, 'the new result')).toContain('the new result')
})

test('a Markdown table has aligned columns of at least three characters', () => {
  expect(markdown(['', 'n'], [['crash', '']])).toBe('|       | n   |\n| ----- | --- |\n| crash |     |')
})

test('the margin of a ratio is two standard errors', () => {
  expect(ratioOfMeans([9, 11], [5, 5])).toBe('2.00 ± 0.40')
})
