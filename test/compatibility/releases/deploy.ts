import { stripVTControlCharacters } from 'node:util'
import { defer, firstValueFrom, timeout } from 'rxjs'
import { type Check, checksOf, storageChecksOf } from './checks.js'
import { Fleet, names, type Site } from './fleet.js'

/** Describes the first stage of a deploy that failed. */
export interface Breakage {
  /** The stage's name, such as `rollback of b`. */
  readonly stage: string
  /** The errors, keyed by feature. The keys `start` and `leave` refer to the process as a whole. */
  readonly errors: Readonly<Record<string, string>>
}

/** The paths of the two application bundles. */
export interface Builds {
  readonly previous: string
  readonly today: string
}

/**
 * The timeout for a step that hangs. It's longer than the timeouts in the checks and the application, because their
 * errors are more informative.
 */
const maxStepMs = 70_000

type Tasks = Readonly<Record<string, () => Promise<unknown> | undefined>>

type Checks = Readonly<Record<string, Check>>

interface Step {
  readonly stage: string
  readonly tasks: Tasks
}

/**
 * Starts a cluster on the previous release, upgrades the processes one by one to the current build, then rolls them
 * back. Checks every feature after each replacement, and returns the first failure, if any.
 */
export const upgradeAndRollBack = ({ previous, today }: Builds, site: Site): Promise<Breakage | undefined> => {
  const fleet = new Fleet(site)
  const checks = checksOf(fleet)
  const replacement = (stage: string, name: string, bundle: string): Step[] => [
    { stage, tasks: { leave: () => fleet.stop(name), ...tasksOf(checks, (check) => check.duringLeave?.(name)) } },
    { stage, tasks: { start: () => fleet.start(name, bundle) } },
    { stage, tasks: tasksOf(checks, (check) => check.atRest(stage)) },
  ]
  return runSteps(fleet, checks, [
    ...startAll(fleet, checks, 'start', previous),
    ...names.flatMap((name) => replacement(`upgrade of ${name}`, name, today)),
    ...names.flatMap((name) => replacement(`rollback of ${name}`, name, previous)),
  ])
}

/** Stops a cluster that ran the previous release, and checks that the current build finds everything that it stored. */
export const restartWithStoredData = ({ previous, today }: Builds, site: Site): Promise<Breakage | undefined> => {
  const fleet = new Fleet(site)
  const checks = storageChecksOf(fleet)
  return runSteps(fleet, checks, [
    ...startAll(fleet, checks, 'start', previous),
    ...names.map((name) => ({ stage: 'stop', tasks: { leave: () => fleet.stop(name) } })),
    ...startAll(fleet, checks, 'restart', today),
  ])
}

const tasksOf = (checks: Checks, run: (check: Check) => Promise<unknown> | undefined): Tasks =>
  Object.fromEntries(Object.entries(checks).map(([feature, check]) => [feature, () => run(check)]))

const startAll = (fleet: Fleet, checks: Checks, stage: string, bundle: string): Step[] => [
  ...names.map((name) => ({ stage, tasks: { start: () => fleet.start(name, bundle) } })),
  { stage, tasks: tasksOf(checks, (check) => check.atRest(stage)) },
]

const runSteps = async (fleet: Fleet, checks: Checks, steps: readonly Step[]): Promise<Breakage | undefined> => {
  try {
    for (const { stage, tasks } of steps) {
      const errors = await errorsOf(tasks)
      const diagnostics = fleet.noted<string>('error')
      if (diagnostics.length > 0) errors['diagnostics'] = [...new Set(diagnostics)].join('\n')
      if (Object.keys(errors).length > 0) return { stage, errors }
    }
    return undefined
  } finally {
    for (const check of Object.values(checks)) check.close?.()
    await fleet.kill()
  }
}

/** Starts the tasks in order, waits for all of them, and returns their errors by task name. */
const errorsOf = async (tasks: Tasks): Promise<Record<string, string>> => {
  const errors: Record<string, string> = {}
  const attempts = Object.entries(tasks).map(async ([name, run]) => {
    try {
      await firstValueFrom(defer(async () => run()).pipe(timeout(maxStepMs)))
    } catch (error) {
      errors[name] = stripVTControlCharacters(String(error))
    }
  })
  await Promise.all(attempts)
  return errors
}
