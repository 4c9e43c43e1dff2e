/**
 * Entry point for `npm run test:platforms`, which runs the demo and the fast tests under Wine and with emulated macOS
 * networking.
 */
import { existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { Command, Option } from 'commander'
import { cache } from '../../support/node-versions.js'
import { macos, type System, wine } from './systems.js'

/** The part of Jest's JSON report that describes one test file. */
interface FileResult {
  readonly name: string
  readonly status: string
  readonly assertionResults: readonly { readonly fullName: string; readonly status: string }[]
}

const systems = { wine, macos }

const program = new Command('npm run test:platforms --')
  .description(
    'Runs the demo and the fast tests with Node for Windows under Wine, and with emulated macOS networking. ' +
      `Requires Debian 12 on x64, Wine and micromamba. Downloads are cached in ${cache}.`,
  )
  .argument('[arguments...]', 'paths and flags for Jest')
  .addOption(new Option('--only <system>', 'run only on this system').choices(Object.keys(systems)))
  .option('--no-demo', 'run only the tests')
  .allowUnknownOption()
  .parse()
const { only, demo } = program.opts<{ only?: string; demo: boolean }>()

/** Returns the titles of the failed tests, or the file name if the file failed outside of any test. */
const failuresIn = ({ name, status, assertionResults }: FileResult): string[] => {
  const titles = assertionResults.filter((test) => test.status === 'failed').map(({ fullName }) => fullName)
  return status === 'failed' && titles.length === 0 ? [name] : titles
}

// Both functions bypass npm, because Wine's cmd skips the command in npm's batch files and still reports success.
const failuresOfDemo = async ({ runNode }: System): Promise<string[]> =>
  (await runNode(['examples/demo/start.mjs'])) ? [] : ['the demo']

const failuresOfTests = async ({ runNode }: System, report: string): Promise<string[]> => {
  rmSync(report, { force: true })
  const flags = ['--config=test/suites/fast.config.js', '--json', `--outputFile=${report}`]
  if (await runNode(['node_modules/jest/bin/jest.js', ...flags, ...program.args])) return []
  if (!existsSync(report)) return ['Jest, without a report']
  const { testResults } = JSON.parse(readFileSync(report, 'utf8')) as { testResults: FileResult[] }
  const failures = testResults.flatMap(failuresIn)
  return failures.length > 0 ? failures : ['Jest, without a failed test']
}

mkdirSync(cache, { recursive: true })
const summary: string[] = []
for (const [name, prepare] of Object.entries(systems)) {
  if (only !== undefined && only !== name) continue
  console.log(`==> ${name}`)
  const system = await prepare()
  const failures = new Set(demo ? await failuresOfDemo(system) : [])
  for (const title of await failuresOfTests(system, join(cache, `${name}.json`))) failures.add(title)
  for (const { description, tests } of system.defects) {
    const explained = tests.filter((title) => failures.has(title))
    if (explained.length > 0)
      summary.push(`${name}: known defect: ${description}`, ...explained.map((title) => `  ${title}`))
    for (const title of explained) failures.delete(title)
  }
  summary.push(`${name}: ${failures.size} unexpected failures`, ...[...failures].map((title) => `  ${title}`))
  if (failures.size > 0) process.exitCode = 1
}
console.log(`\n${summary.join('\n')}`)
