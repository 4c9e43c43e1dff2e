import { readFileSync } from 'node:fs'
import { map, tap } from 'rxjs'
import { record } from '../../../gossip/index.js'
import { checkFamilies, checkKeys } from '../../../lib/key-family.js'
import { printable } from '../../../lib/printable.js'
import { marblesOf } from '../../testing/index.js'
import { clusterCommand, type ClusterFlags, observe, warnOfSilence } from '../cluster.js'
import { type AddCommand, collect, integerIn, textOf } from '../command.js'

interface FamilyFlag {
  readonly family?: readonly string[]
}

/** Checks the selection before the library does, so that errors name the flag instead of the library's option. */
const checkSelection = (keys: readonly string[], families: readonly string[] = []): void => {
  checkKeys('[keys...]', keys, '--family')
  checkFamilies('--family', families, '[keys...]')
}

export const recordCluster: AddCommand = (program, environment) =>
  clusterCommand(program, 'record [keys...]')
    .summary('record cluster activity for replay in a test')
    .description('Records membership changes and the values of the given keys until Ctrl-C, polling once per second.')
    .option('--family <family>', "record a key family, such as 'lease:*' (repeatable)", collect)
    .option('--max-bytes <bytes>', 'stop recording at this size (default: 16 MiB)', integerIn(1, 2 ** 28))
    .addHelpText(
      'after',
      `\nExample:\n  grapevine-rx record load --family 'lease:*' -c orders -s 10.0.0.1:7820 > incident.jsonl`,
    )
    .action(
      (
        keys: readonly string[],
        { family, maxBytes, ...flags }: ClusterFlags & FamilyFlag & { readonly maxBytes?: number },
      ) => {
        checkSelection(keys, family)
        return observe(flags, environment, (observer) => {
          environment.stderr.write(`recording through ${observer.sourceName}\n`)
          warnOfSilence(observer, environment)
          return record(observer.gossip, { keys, families: family, maxBytes }).pipe(
            map((line) => printable(line.trimEnd())),
            tap({ complete: () => environment.stderr.write('recording stopped: reached the --max-bytes limit\n') }),
          )
        })
      },
    )

export const marbles: AddCommand = (program, { stdout }) =>
  program
    .command('marbles <file> [keys...]')
    .summary('draw a recording as marble diagrams')
    .description(
      'Draws one row per peer and one per key. Pass keys or --family to hide all other keys. ' +
        'Values: s set, d deleted, e expired. Peers: j joined, f failed, c recovered, l left, r restarted, x forgotten. ' +
        'Uppercase means the column also contains an earlier event of a different kind.',
    )
    .option('--family <family>', "draw a key family, such as 'lease:*' (repeatable)", collect)
    .option('--column-ms <ms>', 'time per column (default: 1000)', integerIn(1, 86_400_000))
    .action(
      (file: string, keys: readonly string[], { family, columnMs }: FamilyFlag & { readonly columnMs?: number }) => {
        checkSelection(keys, family)
        const rows = marblesOf(textOf(file, readFileSync(file), { stream: true }), {
          columnMs,
          families: family,
          keys: keys.length > 0 ? keys : undefined,
        })
        for (const row of rows.split('\n')) stdout.write(`${printable(row)}\n`)
      },
    )
