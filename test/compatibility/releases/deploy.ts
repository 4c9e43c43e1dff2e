import { stripVTControlCharacters } from 'node:util'
import { defer, firstValueFrom, timeout } from 'rxjs'
import { type Check, checksOf } from './checks.js'
import { Fleet, names, type Site } from './fleet.js'

/** What has gone wrong in the first stage that has failed. */
export interface Breakage {
  /** Such as `rollback of b`. */
  readonly stage: string
  /** The error of each feature that has broken a promise. `start` and `leave` stand for the process as a whole. */
  readonly errors: Readonly<Record<string, string>>
}

/** The bundles of the application. */
export interface Builds {
  readonly previous: string
  readonly today: string
}

/** Ends a step that hangs. It is longer than the waits of the checks and of the application, whose errors say more. */
const maxStepMs = 70_000

type Tasks = Readonly<Record<string, () => Promise<unknown> | undefined>>

/** Starts the previous release, replaces each process by today's build and back, and checks all features after each replacement. */
export const upgradeAndRollBack = async ({ previous, today }: Builds, site: Site): Promise<Breakage | undefined> => {
  const fleet = new Fleet(site)
  const checks = checksOf(fleet)
  const eachCheck = (run: (check: Check) => Promise<unknown> | undefined): Tasks =>
    Object.fromEntries(Object.entries(checks).map(([feature, check]) => [feature, () => run(check)]))
  const step = (stage: string, tasks: Tasks) => ({ stage, tasks })
  const replacement = (stage: string, name: string, bundle: string) => [
    step(stage, { leave: () => fleet.stop(name), ...eachCheck((check) => check.duringLeave?.(name)) }),
    step(stage, { start: () => fleet.start(name, bundle) }),
    step(
      stage,
      eachCheck((check) => check.atRest(stage)),
    ),
  ]
  const steps = [
    ...names.map((name) => step('start', { start: () => fleet.start(name, previous) })),
    step(
      'start',
      eachCheck((check) => check.atRest('start')),
    ),
    ...names.flatMap((name) => replacement(`upgrade of ${name}`, name, today)),
    ...names.flatMap((name) => replacement(`rollback of ${name}`, name, previous)),
  ]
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

/** Begins the tasks in their order, and waits for all of them. */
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
