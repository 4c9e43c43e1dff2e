import { Command, InvalidArgumentError } from 'commander'

const duration = (text: string): number => {
  if (!(Number(text) >= 0) || text.trim() === '') throw new InvalidArgumentError('It must be a number from 0 on.')
  return Number(text)
}

export const parseFlags = (argv: readonly string[], program = new Command('npm run soak --')) =>
  program
    .description('Replaces a pod every 20 s, and checks that heap, handles and traffic level off.')
    .option('--days <number>', 'the length of the simulated run; 0 leaves it out', duration, 7)
    .option('--minutes <number>', 'the length of the run with real processes; 0 leaves it out', duration, 120)
    .option('--log <file>', 'write the output of all processes to this file')
    .option('--no-build', 'use the example as it was built last')
    .parse(argv, { from: 'user' })
    .opts<{ days: number; minutes: number; log?: string; build: boolean }>()
