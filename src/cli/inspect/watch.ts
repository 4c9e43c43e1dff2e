import { debounceTime, merge, startWith, takeUntil } from 'rxjs'
import type { Command } from '../command.js'
import { whenAborted } from './aborted.js'
import { clusterFlags, clusterFlagsHelp, readFlags } from './flags.js'
import { observe, replyTimeoutMs } from './observe.js'
import { lineOf } from './text.js'

const help = `Usage: grapevine-rx watch --cluster NAME --seed HOST:PORT

Prints updates and membership changes of a running cluster until Ctrl-C. It
asks once a second. With --json it prints one object per line.

${clusterFlagsHelp}
`

export const watch: Command = async (argv, { stdout, stderr, signal }) => {
  const { values: flags } = readFlags(argv, clusterFlags, 0)
  if (flags.help) return void stdout.write(help)
  await observe(flags, signal, async ({ members, updates$, membership$ }, source) => {
    stderr.write(`watching ${members.size} member${members.size === 1 ? '' : 's'} through ${source.name}\n`)
    source.replies$
      .pipe(startWith(undefined), debounceTime(replyTimeoutMs), takeUntil(whenAborted(signal)))
      .subscribe(() => void stderr.write('no node answers; still trying\n'))
    await merge(updates$, membership$)
      .pipe(takeUntil(whenAborted(signal)))
      .forEach((event) => {
        // An observer has no evidence of its own for a failure: `why` asks for it.
        const json = { ...event, phi: undefined, silentForMs: undefined, evidence: undefined }
        stdout.write(`${flags.json ? JSON.stringify(json) : lineOf(event, new Date())}\n`)
      })
  })
}
