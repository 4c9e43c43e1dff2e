import { Command } from 'commander'
import { positive } from '../../../support/flags.js'

export interface Flags {
  readonly hours: number
  readonly seed: number
  readonly store: boolean
  readonly light: boolean
  readonly leak: boolean
}

export const parseFlags = (argv: readonly string[], program = new Command('npm run soak --')): Flags =>
  program
    .description(
      'Simulates a cluster under load. Checks that its use of resources is stationary, and that each event has a cause.',
    )
    .option('--hours <number>', 'the simulated time', positive, 24)
    .option('--seed <number>', 'seeds all random numbers, so the same seed repeats a run', positive, 1)
    .option('--store', 'keep the map and the jobs in a store', false)
    .option('--light', 'use a fifth of the load, as CI does', false)
    .option('--leak', 'let one pod keep 100 bytes for each expired key, so that a run of four hours must fail', false)
    .parse(argv, { from: 'user' })
    .opts<Flags>()

export const commandOf = ({ hours, seed, store, light, leak }: Flags): string =>
  `npm run soak -- --hours ${hours} --seed ${seed}${store ? ' --store' : ''}${light ? ' --light' : ''}${leak ? ' --leak' : ''}`
