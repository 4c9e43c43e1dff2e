import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Command } from 'commander'
import { parseFlags } from './flags.js'

const parse = (line: string) =>
  parseFlags(line.split(' '), new Command().exitOverride().configureOutput({ writeErr: () => undefined }))

test.each([
  ['--overload', '--overload needs'],
  ['--overload --together', '--overload needs'],
  ['--overload --workload values jobs', '--overload needs'],
  ['--overload --workload calls presence map', '--overload needs'],
  ['--overload --workload values --fault crash', 'cannot be used with'],
  ['--together --workload map stored-map', '--together takes only'],
])('npm run histories rejects the flags %s', (line, advice) => {
  expect(() => parse(line)).toThrow(advice)
})

test('the nightly workflow runs the histories with --workload, --fault, --together and --overload', () => {
  const workflow = readFileSync(join(__dirname, '../../../.github/workflows/nightly.yml'), 'utf8')
  const runs = Array.from(workflow.matchAll(/- histories -- (.*)/g), ([, line]) => parse(line!))
  expect(runs.filter(({ overload }) => overload)).toHaveLength(2)
  expect(runs.flatMap(Object.keys)).toEqual(expect.arrayContaining(['workload', 'fault', 'together']))
})
