import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { setTimeout as delay } from 'node:timers/promises'
import { Command } from 'commander'
import { markdown, progress, seconds } from '../../bench/lib/report.js'
import { type Count, type Fault, failedRequests, wrongDeliveries, wrongRuns, wrongState } from './damage.js'
import { Deployment, type Role, until, within } from './deployment.js'
import { type DrillEvent, kill, pause, rollingDeploy, wrongKey } from './events.js'
import { exampleFolder, installExample } from './example.js'
import { Users } from './users.js'

interface Flags {
  readonly short: boolean
  readonly build: boolean
  readonly only?: string
  readonly log?: string
}

/** One row of the result. */
interface Outcome {
  readonly title: string
  readonly counts: readonly Count[]
  readonly slowestMs: number
}

const residents = 24
/** The load runs this long before and after each event. */
const marginMs = 2000
/** After the load has ended, late messages, runs and state get this long. */
const settleMs = 20_000

export const parseFlags = (argv: readonly string[], program = new Command('npm run drill --')): Flags =>
  program
    .description(
      'Runs examples/nest-and-angular behind HAProxy through deploys and faults, and prints what its users notice.',
    )
    .option('--short', 'fewer processes, one deploy, and one role for each fault', false)
    .option('--only <pattern>', 'only the events whose title matches this regular expression')
    .option('--log <file>', 'write the output of all processes to this file')
    .option('--no-build', 'use the example as it was built last')
    .parse(argv, { from: 'user' })
    .opts<Flags>()

/** Resolves to whether the users have noticed nothing that the library could prevent, and the control run has shown losses. */
export const drill = async ({ short, build, only = '', log }: Flags): Promise<boolean> => {
  if (build) {
    execFileSync('npm', ['run', 'build'], { stdio: 'inherit' })
    installExample()
    execFileSync('npx', ['tsc', '--project', 'server'], { cwd: exampleFolder, stdio: 'inherit' })
  }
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
  const isChosen = ({ title }: DrillEvent): boolean => new RegExp(only).test(title)
  const outcomes = await stage(roles, events.filter(isChosen), true, log)
  const control = await stage(
    roles,
    [rollingDeploy('control: a deploy without draining', 1)].filter(isChosen),
    false,
    log,
  )
  if (outcomes.length + control.length === 0) throw new Error(`the title of no event matches "${only}"`)

  console.log(`\n${tableOf([...outcomes, ...control])}\n`)
  const problems = [
    ...outcomes.flatMap((outcome) =>
      damageOf(outcome)
        .slice(0, 20)
        .map((text) => `${outcome.title}: ${text}`),
    ),
    ...control
      .filter((outcome) => damageOf(outcome).length === 0)
      .map(() => 'the control run shows no loss, so the drill proves nothing'),
  ]
  console.log(problems.length === 0 ? 'The drill has passed.' : `The drill has failed:\n${problems.join('\n')}`)
  return problems.length === 0
}

const damageOf = ({ counts }: Outcome): string[] => counts.flatMap(({ others }) => others)

/** Starts the application, and takes it through the events one after the other. */
const stage = async (
  roles: readonly Role[],
  events: readonly DrillEvent[],
  drains: boolean,
  log?: string,
): Promise<Outcome[]> => {
  if (events.length === 0) return []
  const deployment = await Deployment.create(drains)
  const outcomes: Outcome[] = []
  let users: Users | undefined
  try {
    await Promise.all(roles.map((role) => deployment.add(role)))
    await until('the job runs', () => deployment.lines.some(({ text }) => text.endsWith(' begins')))
    users = new Users(deployment.url, residents)
    for (const event of events) outcomes.push(await observe(event, deployment, users, drains ? settleMs : marginMs))
    return outcomes
  } finally {
    users?.close()
    await deployment.close()
    const lines = deployment.lines.map(
      ({ atMs, pod, text }) => `${new Date(atMs).toISOString()} ${pod.name} (slot ${pod.slot}) ${text}\n`,
    )
    if (log !== undefined) writeFileSync(log, lines.join(''), { flag: 'a' })
  }
}

const observe = async (
  { title, run }: DrillEvent,
  deployment: Deployment,
  users: Users,
  waitMs: number,
): Promise<Outcome> => {
  console.error(`${new Date().toISOString()} ${title}`)
  await users.connected()
  const startMs = Date.now()
  const stalls = monitorEventLoopDelay()
  stalls.enable()
  let fault: Fault | undefined
  const activity = await users.during(async () => {
    await delay(marginMs)
    fault = await run(deployment, users)
    await users.connected()
    await delay(marginMs)
  })
  const evidence = {
    ...activity,
    residents: users.residents,
    lines: deployment.lines,
    startMs,
    endMs: Date.now(),
    fault,
  }
  const count = async (): Promise<Count[]> => [
    failedRequests(evidence),
    wrongDeliveries(evidence),
    wrongRuns(evidence),
    await wrongState(deployment.of('web'), users),
  ]
  await within(waitMs, async () => (await count()).slice(1).every(({ others }) => others.length === 0))
  await delay(marginMs) // for a late duplicate
  const slowestMs = Math.max(...[...activity.messages, ...activity.flagWrites].map(({ durationMs }) => durationMs))
  const counts = await count()
  stalls.disable()
  progress(`${counts.map(cellOf).join(', ')}; the drill itself stood still for at most ${seconds(stalls.max / 1e6)}`)
  return { title, counts, slowestMs }
}

const cellOf = ({ total, own, others }: Count): string =>
  `${others.length} of ${total}${own === 0 ? '' : ` (and ${own} of its own)`}`

const tableOf = (outcomes: readonly Outcome[]): string =>
  markdown(
    [
      'event',
      'failed requests',
      'lost or doubled chat messages',
      'skipped or doubled jobs',
      'wrong flags or presence afterwards',
      'slowest request',
    ],
    outcomes.map(({ title, counts, slowestMs }) => [title, ...counts.map(cellOf), seconds(slowestMs)]),
  )
