import { type Flag, linkFlags, optionFlags, outputFlags, simulationFlags } from './flags.js'

/** The text of `simulate --help`. */
export const help = (): string =>
  [
    'Usage: grapevine-rx simulate [flags]',
    '',
    'Runs a whole cluster in this process, in virtual time, over a network with your delays and losses, and measures',
    '  - how long a write, and a new node, take to reach half and all of the others;',
    '  - how long the death of a node takes to be seen: by the first, by half, by all;',
    '  - how long both sides take to detect a split, and to recover after it has healed;',
    '  - how often a live node is declared failed, per node-hour;',
    '  - messages and bytes that each node sends in a second while nothing happens, and the CPU time it takes.',
    'Messages are counted in the bytes they would have on the wire. The same flags give the same result.',
    '',
    'Examples',
    '  grapevine-rx simulate --nodes 1000 --loss 0.05',
    '  grapevine-rx simulate --nodes 50 --latency-ms 80 --jitter-ms 40 --round-interval-ms 500 --repeats 10',
    '  grapevine-rx simulate --loss 0.25 --duration-s 3600 --victims 20 --suspect-phi 10',
    '  grapevine-rx simulate --nodes 300 --split-s 40 --split-share 0.1 --victims 0',
    '  grapevine-rx simulate --loss 0.05 --plot curves.svg',
    '',
    ...section('Simulation', Object.entries(simulationFlags)),
    ...section('Network', Object.entries(linkFlags)),
    ...section('Output', Object.entries(outputFlags)),
    ...section('Configuration of every node (the options of createGossip)', [...optionFlags]),
    'Exit status: 0 success, 1 error, 2 invalid flags, 130 interrupted.',
    '',
  ].join('\n')

const section = (title: string, flags: readonly (readonly [string, Flag])[]): string[] => {
  const left = flags.map(([name, { takes }]) => (takes === undefined ? `--${name}` : `--${name} ${takes}`))
  const width = Math.max(...left.map(({ length }) => length))
  const lines = flags.map(([, { says, standard }], i) => {
    const unless = standard === undefined ? '' : ` [${standard}]`
    return `  ${(left[i] as string).padEnd(width)}  ${says}${unless}`
  })
  return [title, ...lines, '']
}
