import { Command, Option } from 'commander'
import { positive } from '../../support/flags.js'
import { type FaultKind, faultKinds } from './plan.js'
import { workloads } from './workloads/index.js'

export const parseFlags = (argv: readonly string[], program = new Command('npm run histories --')) =>
  program
    .description('Takes applications through a rolling deploy and one more fault, and checks what each process saw.')
    .addOption(new Option('--workload <names...>', 'default: all').choices(workloads.map(({ name }) => name)))
    .addOption(new Option('--fault <kinds...>', 'only the seeds with these faults; default: all').choices(faultKinds))
    .addOption(new Option('--overload', 'in place of the deploy, overload a larger cluster').conflicts('fault'))
    .option('--seeds <number>', 'how many histories of each workload', positive, 200)
    .option('--from <number>', 'the first seed', positive, 1)
    .option(
      '--together',
      'run the workloads in the same processes; skips their afterDeploy (restart loops, isolation, resets), seedsOf and optionsOf',
    )
    .option('--verbose', 'print each history, with all that its processes did')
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
