import { markdown, medianAndRange, paragraphs } from '../../../bench/lib/report.js'
import { excerptOf } from '../../../bench/measurements/excerpts.js'
import {
  describeOrigins,
  measurementsPage,
  type Origin,
  originsFile,
  withResult,
} from '../../../bench/measurements/page.js'
import { read } from '../../docs/support.js'

describe('excerptOf', () => {
  it('keeps charts and tables, and drops the method and the ranges', () => {
    const tableWith = (cell: string): string => markdown(['', 'time'], [['a write', cell]])
    const report = paragraphs('![chart](chart.svg)', 'The method.', tableWith(medianAndRange([1, 2, 3], 'ms')))
    expect(excerptOf('calls', report)).toBe(paragraphs('![chart](chart.svg)', tableWith('2.00 ms')))
  })

  it("omits the rows and columns that a benchmark's excerpt names, and keeps its text", () => {
    const rows = [
      ['CPU for 10,000 writes', '1 ms', '1.0 x'],
      ['heap per entry', '2 B', '2.0 x'],
    ]
    const note = 'With an 80 ms round-trip time, it takes 1 s.'
    const report = paragraphs(markdown(['', 'ours', 'ours / Redis'], rows), note)
    expect(excerptOf('state', report)).toBe(paragraphs(markdown(['', 'ours'], [['heap per entry', '2 B']]), note))
  })
})

describe('describeOrigins', () => {
  const origin = { commit: 'aaaaaaaa', date: '2027-01-01', machine: 'Node 20, 2 cores' }

  it('needs one sentence if all results share a commit and machine', () => {
    expect(describeOrigins({ idle: origin, scale: origin })).toBe(
      'The tables were measured on 2027-01-01 (Node 20, 2 cores), with the library at commit aaaaaaaa.',
    )
  })

  it("lists each commit's results otherwise, including those without a commit", () => {
    const text = describeOrigins({ idle: origin, scale: { machine: origin.machine }, serf: origin })
    expect(text).toMatch(/not recorded \| `scale` +\|\n\| aaaaaaaa +\| all others/)
  })

  it('names the machines if they differ', () => {
    const text = describeOrigins({ idle: origin, scale: { ...origin, machine: 'Node 24, 8 cores' } })
    expect(text).toMatch(/aaaaaaaa \(Node 20, 2 cores\) \| `idle` +\|\n\| aaaaaaaa \(Node 24, 8 cores\) \| all others/)
  })
})

test('the measurements page states the recorded origin of every block', () => {
  const page = read(measurementsPage)
  const origins = JSON.parse(read(originsFile)) as Record<string, Origin>
  const blocks = page.match(/(?<=<!-- )(?!end |origins )[\w-]+(?= -->)/g) ?? []
  expect(Object.keys(origins).sort()).toEqual([...blocks].sort())
  expect(withResult(page, 'origins', describeOrigins(origins))).toBe(page)
})
