import { Command } from 'commander'
import { positive } from '../../support/flags.js'

export const parseFlags = (argv: readonly string[]) =>
  new Command('npm run soak:processes --')
    .description('Replaces a pod every 20 s, and checks that heap, handles and traffic level off.')
    .option('--minutes <number>', 'the length of the run', positive, 120)
    .option('--log <file>', 'write the output of all processes to this file')
    .option('--no-build', 'use the example as it was built last')
    .parse(argv, { from: 'user' })
    .opts<{ minutes: number; log?: string; build: boolean }>()
