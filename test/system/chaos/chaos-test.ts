import { writeFileSync } from 'node:fs'
import { Command, Option } from 'commander'
import { markdown, seconds } from '../../../bench/lib/report.js'
import { currentOrigin, measurementsPage, writeMeasurement } from '../../../bench/measurements/page.js'
import { DeployedExample, type Role } from './deployment.js'
import { type ChaosEvent, kill, pause, rollingDeploy, wrongKey } from './events.js'
import { buildServer } from './example.js'
import { cellOf, damageOf, marginMs, observe, type Outcome, settleMs } from './observe.js'
import { Users } from './users.js'

interface Flags {
  readonly short: boolean
  readonly build: boolean
  readonly write?: boolean
  readonly only?: string
  readonly log?: string
}

export const parseFlags = (argv: readonly string[], program = new Command('npm run chaos --')): Flags =>
  program
    .description(
      'Runs examples/nest-and-angular behind HAProxy during deploys and faults, and reports the impact on users.',
    )
    .option('--short', 'use fewer processes, one deploy, and one role per fault', false)
    .option('--only <pattern>', 'run only events whose title matches this regular expression')
    .addOption(new Option('--write', `write the results to ${measurementsPage} if the test passes`).conflicts('only'))
    .option('--log <file>', 'write the output of all processes to this file')
    .option('--no-build', 'reuse the previous build of the example')
    .parse(argv, { from: 'user' })
    .opts<Flags>()

/** Runs the chaos test. Resolves to `true` if users saw no preventable damage and the control run did show losses. */
export const runChaosTest = async ({ short, build, write, only = '', log }: Flags): Promise<boolean> => {
  const origin = write ? currentOrigin() : undefined
  if (build) buildServer()
  if (log !== undefined) writeFileSync(log, '')
  const roles: Role[] = short ? ['web', 'worker', 'web', 'worker'] : ['web', 'worker', 'web', 'worker', 'web']
  const events = short
    ? [rollingDeploy('rolling deploy of all processes', 1), pause('web'), kill('worker'), wrongKey]
    : [
        rollingDeploy('rolling deploy of all processes, twice', 2),
        pause('web'),
        pause('worker'),
        kill('web'),
        kill('worker'),
        wrongKey,
      ]
  const isChosen = ({ title }: ChaosEvent): boolean => new RegExp(only).test(title)
  const outcomes = await stage(roles, events.filter(isChosen), true, log)
  const control = await stage(
    roles,
    [rollingDeploy('control: a deploy without draining', 1)].filter(isChosen),
    false,
    log,
  )
  if (outcomes.length + control.length === 0) throw new Error(`the title of no event matches "${only}"`)

  const report = tableOf([...outcomes, ...control])
  console.log(`\n${report}\n`)
  const problems = [
    ...outcomes.flatMap((outcome) =>
      damageOf(outcome)
        .slice(0, 20)
        .map((text) => `${outcome.title}: ${text}`),
    ),
    ...control
      .filter((outcome) => damageOf(outcome).length === 0)
      .map(() => 'the control run shows no loss, so the chaos test proves nothing'),
  ]
  console.log(
    problems.length === 0 ? 'The chaos test has passed.' : `The chaos test has failed:\n${problems.join('\n')}`,
  )
  if (origin !== undefined && problems.length === 0)
    writeMeasurement({ name: 'chaos', report, command: short ? 'npm run chaos -- --short' : 'npm run chaos', origin })
  return problems.length === 0
}

/** Starts the application and runs the events against it, one at a time. */
const stage = async (
  roles: readonly Role[],
  events: readonly ChaosEvent[],
  drains: boolean,
  log?: string,
): Promise<Outcome[]> => {
  if (events.length === 0) return []
  const deployment = await DeployedExample.create(drains ? undefined : 'test/system/chaos/without-draining.cjs')
  const outcomes: Outcome[] = []
  let users: Users | undefined
  try {
    await deployment.start(roles)
    users = new Users(deployment.url)
    for (const event of events) outcomes.push(await observe(event, deployment, users, drains ? settleMs : marginMs))
    return outcomes
  } finally {
    users?.close()
    await deployment.close()
    deployment.flushLines(log)
  }
}

const tableOf = (outcomes: readonly Outcome[]): string =>
  markdown(
    [
      'event',
      'failed requests',
      'lost or duplicated chat messages',
      'skipped or duplicated jobs',
      'lost or duplicated likes',
      'wrong flags or presence afterwards',
      'slowest request',
    ],
    outcomes.map(({ title, counts, slowestMs }) => [title, ...counts.map(cellOf), seconds(slowestMs)]),
  )
