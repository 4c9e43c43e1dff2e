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
      'Tests the files from the Docker, Kubernetes and deploys guides on a three-machine cluster, during deploys and faults.',
    )
    .addArgument(
      new Argument('[events...]', 'run only these events or event groups').choices([...groupNames, ...allNames]),
    )
    .option('--write', 'write the results to docs/reference/measurements.md if all events pass', false)
    .option('--log <file>', 'write all pod output, failed checks and failed requests to this file')
    .option('--cpu-shares <weight>', "the cluster's CPU weight; try 200000 on a busy machine")
    .option('--no-build', 'reuse the previous build of the package')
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
