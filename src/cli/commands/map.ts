import { firstValueFrom, takeUntil } from 'rxjs'
import { clusterCommand, type ClusterFlags, observe } from '../cluster.js'
import { type AddCommand, whenAborted } from '../command.js'
import { Reader } from '../reader.js'

export const map: AddCommand = (program, { stdout, signal }) =>
  clusterCommand(program, 'map <name> [key]')
    .summary('print the values of a shared map')
    .description(
      'Prints one value of a shared map, or all its values, as JSON. It also prints values that the schema of the ' +
        'application hides. To change a value, use "set --map" or "delete --map".',
    )
    .option('--json', 'print JSON, which is the default')
    .addHelpText('after', '\nExample:\n  grapevine-rx map flags beta -c orders -s 10.0.0.1:9000')
    .action(async (name: string, key: string | undefined, flags: ClusterFlags) => {
      await observe(flags, signal, async (gossip, source) => {
        const reader = new Reader(gossip, source)
        if (reader.holdersOf(name).length === 0)
          throw new Error(`no live member has a shared map "${name}"; use the name that createSharedMap gets`)
        const values = await firstValueFrom(reader.map$(name).pipe(takeUntil(whenAborted(signal))), {
          defaultValue: null,
        })
        if (signal.aborted) return
        if (values === null)
          throw new Error(`no member has sent the shared map "${name}"; try again, or name a --seed whose map is ready`)
        const sorted = [...values].sort(([one], [other]) => (one < other ? -1 : 1))
        const found = key === undefined ? Object.fromEntries(sorted) : values.get(key)
        if (found === undefined) throw new Error(`the shared map "${name}" has no "${key}"`)
        stdout.write(`${JSON.stringify(found, null, 2)}\n`)
      })
    })
