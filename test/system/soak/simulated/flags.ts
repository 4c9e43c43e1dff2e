import { Command, Option } from 'commander'
import { positive } from '../../../support/flags.js'

export interface Flags {
  readonly hours: number
  readonly seed: number
  readonly store: boolean
  readonly light: boolean
  readonly leak: boolean
  readonly write?: boolean
}

export const parseFlags = (argv: readonly string[], program = new Command('npm run soak --')): Flags =>
  program
    .description(
      'Simulates a cluster under load. Checks that resource usage stays steady, and that every event has a known cause.',
    )
    .option('--hours <number>', 'how many hours to simulate', positive, 24)
    .option('--seed <number>', 'the random seed; reuse it to reproduce a run', positive, 1)
    .option('--store', 'keep the map and the jobs in a store', false)
    .option('--light', 'use a fifth of the load, as CI does', false)
    .option('--leak', 'make one pod leak 100 bytes per expired key, which should fail a four-hour run', false)
    .addOption(new Option('--write', 'write the results to the docs if the run passes').conflicts(['light', 'leak']))
    .parse(argv, { from: 'user' })
    .opts<Flags>()

export const commandOf = ({ hours, seed, store, light, leak }: Flags): string =>
  `npm run soak -- --hours ${hours} --seed ${seed}${store ? ' --store' : ''}${light ? ' --light' : ''}${leak ? ' --leak' : ''}`
