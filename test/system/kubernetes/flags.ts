import { Argument, Command } from 'commander'
import { events, groups } from './events.js'

export interface Flags {
  /** The names of the events to run. */
  readonly names: readonly string[]
  readonly build: boolean
  readonly write: boolean
  readonly log?: string
  readonly cpuShares?: string
}

export const parseFlags = (argv: readonly string[], program = new Command('npm run test:kubernetes --')): Flags => {
  const allNames = events.map(({ name }) => name)
  const groupNames = Object.keys(groups)
  program
    .description(
      'Runs the files of the Docker, Kubernetes and deploys guides on a cluster of three machines, through deploys and faults.',
    )
    .addArgument(
      new Argument('[events...]', 'run only these events, or groups of events').choices([...groupNames, ...allNames]),
    )
    .option('--write', 'write the results into docs/internals/kubernetes-results.md, if all events pass', false)
    .option('--log <file>', 'write the output of all pods, all failed checks and all failed requests to this file')
    .option('--cpu-shares <weight>', 'the CPU weight of the cluster; try 200000 on a busy machine')
    .option('--no-build', 'use the package as it was built last')
    .parse(argv, { from: 'user' })
  const flags = program.opts<Omit<Flags, 'names'>>()
  const chosen = program.args.length > 0 ? program.args : groupNames
  if (flags.write && !chosen.every((name) => groupNames.includes(name)))
    program.error('error: --write needs whole groups')
  const names = chosen.flatMap((name) =>
    name in groups ? groups[name as keyof typeof groups].map((event) => event.name) : name,
  )
  return { ...flags, names }
}
