import { Command } from 'commander'
import { measurementsPage } from '../../../bench/measurements/page.js'
import { positive } from '../../support/flags.js'

export const parseFlags = (argv: readonly string[]) =>
  new Command('npm run soak:processes --')
    .description('Replaces a pod every 20 s, and checks that heap size, handle count and traffic level off.')
    .option('--minutes <number>', 'how long to run', positive, 120)
    .option('--write', `write the results to ${measurementsPage} if the run passes`, false)
    .option('--log <file>', 'write the output of all processes to this file')
    .option('--no-build', 'reuse the previous build of the example')
    .parse(argv, { from: 'user' })
    .opts<{ minutes: number; write: boolean; log?: string; build: boolean }>()
