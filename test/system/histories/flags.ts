import { Command, Option } from 'commander'
import { positive } from '../../support/flags.js'
import { type FaultKind, faultKinds } from './plan.js'
import { together, type Workload } from './workload.js'
import { combinable, workloads } from './workloads/index.js'

/** The workloads that support `--overload`. The other workloads' time bounds assume short event loop turns. */
const overloadable = ['values', 'calls map presence --together']

const namesOf = (some: readonly Workload[]): string => some.map(({ name }) => name).join(' ')

/** Parses the flags and selects the workloads. Rejects combinations for which the checks aren't valid. */
export const parseFlags = (argv: readonly string[], program = new Command('npm run histories --')) => {
  const flags = readFlags(argv, program)
  const candidates = flags.together === true ? combinable : workloads
  const named = workloads.filter((one) => flags.workload?.includes(one.name) ?? candidates.includes(one))
  if (!named.every((one) => candidates.includes(one)))
    program.error(`error: --together takes only these workloads: ${namesOf(combinable)}; run the others alone`)
  const chosen = flags.together === true ? [together(named)] : named
  if (flags.overload === true && !overloadable.includes(namesOf(chosen)))
    program.error(`error: --overload needs ${overloadable.map((name) => `"--workload ${name}"`).join(' or ')}`)
  return { ...flags, chosen }
}

const readFlags = (argv: readonly string[], program: Command) =>
  program
    .description('Runs workloads through a rolling deploy plus one fault, and checks what each process observed.')
    .addOption(
      new Option('--workload <names...>', 'the workloads to run (default: all)').choices(
        workloads.map(({ name }) => name),
      ),
    )
    .addOption(new Option('--fault <kinds...>', 'run only seeds with these faults (default: all)').choices(faultKinds))
    .addOption(new Option('--overload', 'overload a larger cluster instead of deploying').conflicts('fault'))
    .option('--seeds <number>', 'the number of histories per workload', positive, 200)
    .option('--from <number>', 'the first seed', positive, 1)
    .option('--together', `run these workloads, or some of them, in the same processes: ${namesOf(combinable)}`)
    .option('--verbose', 'print each history, including everything its processes did')
    .parse(argv, { from: 'user' })
    .opts<{
      workload?: string[]
      fault?: FaultKind[]
      overload?: boolean
      seeds: number
      from: number
      together?: boolean
      verbose?: boolean
    }>()
