import { Command, InvalidArgumentError, Option } from 'commander'
import { type FaultKind, faultKinds } from './plan.js'
import { workloads } from './workloads/index.js'

const positive = (text: string): number => {
  if (!/^[1-9]\d*$/.test(text)) throw new InvalidArgumentError('It must be a whole number from 1 on.')
  return Number(text)
}

export const parseFlags = (argv: readonly string[], program = new Command('npm run histories --')) =>
  program
    .description('Takes applications through a rolling deploy and one more fault, and checks what each process saw.')
    .addOption(new Option('--workload <names...>', 'default: all').choices(workloads.map(({ name }) => name)))
    .addOption(new Option('--fault <kinds...>', 'only the seeds with these faults; default: all').choices(faultKinds))
    .option('--seeds <number>', 'how many histories of each workload', positive, 200)
    .option('--from <number>', 'the first seed', positive, 1)
    .option('--together', 'run the workloads in the same processes, not one after the other')
    .option('--verbose', 'print each history, with all that its processes did')
    .parse(argv, { from: 'user' })
    .opts<{
      workload?: string[]
      fault?: FaultKind[]
      seeds: number
      from: number
      together?: boolean
      verbose?: boolean
    }>()
