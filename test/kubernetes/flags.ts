import { Argument, Command } from 'commander'
import { events } from './events.js'

export interface Flags {
  /** The names of the chosen events. */
  readonly names: readonly string[]
  readonly build: boolean
  readonly write: boolean
  readonly log?: string
  readonly cpuShares?: string
}

export const parseFlags = (argv: readonly string[], program = new Command('npm run test:kubernetes --')): Flags => {
  const allNames = events.map(({ name }) => name)
  program
    .description('Runs the files of the Docker and Kubernetes guides on a real kubelet, through deploys and faults.')
    .addArgument(new Argument('[events...]', 'run only these events').choices(allNames))
    .option('--write', 'write the results into docs/guides/kubernetes.md, if all events pass', false)
    .option('--log <file>', 'write the output of all pods to this file')
    .option('--cpu-shares <weight>', 'the CPU weight of the cluster while it is measured; try 20000 on a busy machine')
    .option('--no-build', 'use the package as it was built last')
    .parse(argv, { from: 'user' })
  const flags = program.opts<Omit<Flags, 'names'>>()
  if (flags.write && program.args.length > 0) program.error('error: --write needs all events')
  return { ...flags, names: program.args.length > 0 ? program.args : allNames }
}
