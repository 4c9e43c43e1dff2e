import { readFileSync } from 'node:fs'
import { map, tap } from 'rxjs'
import { record } from '../../../gossip/index.js'
import { printable } from '../../../lib/printable.js'
import { marblesOf } from '../../testing/index.js'
import { clusterCommand, type ClusterFlags, observe, warnOfSilence } from '../cluster.js'
import { type AddCommand, integerIn } from '../command.js'

export const recordCluster: AddCommand = (program, environment) =>
  clusterCommand(program, 'record [keys...]')
    .summary('print a recording that a test can replay')
    .description(
      'Records the membership of a running cluster until Ctrl-C, and the values of the keys that you name. A final * ' +
        'stands for any string. It asks once a second.',
    )
    .option('--max-bytes <bytes>', 'end at this size (default: 16 MiB)', integerIn(1, 2 ** 28))
    .addHelpText('after', `\nExample:\n  grapevine-rx record 'lease:*' -c orders -s 10.0.0.1:7820 > incident.jsonl`)
    .action((keys: readonly string[], { maxBytes, ...flags }: ClusterFlags & { readonly maxBytes?: number }) =>
      observe(flags, environment, (observer) => {
        environment.stderr.write(`recording through ${observer.sourceName}\n`)
        warnOfSilence(observer, environment)
        return record(observer.gossip, { keys, maxBytes }).pipe(
          map((line) => printable(line.trimEnd())),
          tap({ complete: () => environment.stderr.write('the recording ends here, at the limit --max-bytes\n') }),
        )
      }),
    )

export const marbles: AddCommand = (program, { stdout }) =>
  program
    .command('marbles <file> [keys...]')
    .summary('draw a recording')
    .description(
      'Draws a row for each peer and for each key, or only for the keys that you name. A final * stands for any string. ' +
        'Values: s set, d deleted, e expired. Peers: j joined, f failed, c recovered, l left, r restarted, x forgotten. ' +
        'An upper-case letter hides an earlier event of another kind.',
    )
    .option('--column-ms <ms>', 'the duration of a column (default: 1000)', integerIn(1, 86_400_000))
    .action((file: string, keys: readonly string[], flags: { readonly columnMs?: number }) => {
      const rows = marblesOf(readFileSync(file, 'utf8'), { ...flags, keys: keys.length > 0 ? keys : undefined })
      for (const row of rows.split('\n')) stdout.write(`${printable(row)}\n`)
    })
