import { withTable } from '../../bench/document.js'
import { parseFlags } from '../../bench/flags.js'

test.each([['--quick', ['cluster', 'busy-writer']]])('"%s" runs %p', (text, benchmarks) => {
  expect(parseFlags(text.split(' ')).benchmarks).toEqual(benchmarks)
})

test('without flags all benchmarks run, and the document stays unchanged', () => {
  const { benchmarks, write } = parseFlags([])
  expect(benchmarks).toEqual(expect.arrayContaining(['cluster', 'idle', 'messages']))
  expect(write).toBe(false)
})

test('a benchmark replaces only its own table', () => {
  const page = (idle: string) => `<!-- idle -->\n\n${idle}\n\n<!-- end -->\ntext\n<!-- rest -->\nkept\n<!-- end -->`
  expect(withTable(page('old'), 'idle', 'new')).toBe(page('new'))
})
